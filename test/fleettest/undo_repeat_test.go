package fleettest_test

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func TestSecondUndoAtATerminalAsksFirst(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		f.gdn(exitGood, "record", "set", rig.Zone, "v", "TXT", "mistake", "--publish", "--wait")
		f.gdn(exitGood, "undo")
		for _, tt := range []struct{ answer, served string }{{"n\n", "1"}, {"y\n", "mistake"}} {
			var out strings.Builder
			cli.Run(t.Context(), []string{"undo"}, cli.Env{
				Stdin: strings.NewReader(tt.answer), Stdout: &out, Stderr: &out, Transport: f.HTTP.Transport,
				Environ:          []string{"GUARDYN_API_URL=" + f.URL, "GUARDYN_TOKEN=" + f.Token},
				StdoutIsTerminal: true, ReadSecret: func(context.Context) (string, error) { return "", io.EOF },
			})
			wantText(t, out.String(), "Reverse that undo?")
			f.serves(tt.served, "page")
		}
	})
}

func TestCancellingAnUndoSaysThatTheMistakeStays(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		p := f.pipelines(1)[0]
		p.publish(changeSet(op("add", "k", "TXT", "mistake")))
		f.gdn(exitGood, "change", "freeze")
		f.Must(p.Undo(t.Context(), client.UndoRequest{}))
		second, err := p.Undo(t.Context(), client.UndoRequest{})
		f.Must(second, err)
		wantText(t, second.Detail, "stays live")
	})
}
