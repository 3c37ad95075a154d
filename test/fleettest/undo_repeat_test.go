package fleettest_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestCancellingAnUndoSaysThatTheMistakeStays(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		p := f.pipelines(1)[0]
		mistake := p.publish(changeSet(op("add", "k", "TXT", "mistake")))
		f.gdn(exitGood, "change", "freeze")
		f.Must(p.Undo(t.Context(), client.UndoRequest{Change: mistake.ID}))
		second, err := p.Undo(t.Context(), client.UndoRequest{})
		f.Must(second, err)
		wantText(t, second.Detail, "stays live")
	})
}
