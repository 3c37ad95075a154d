package fleettest_test

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestUncheckedEditIsReportedAndBaked(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const gap = "example.com: custom rule 1 matched none of 10 samples"
		f := startSite(t, 2)
		f.block(`http.path.startsWith("/wp-json")`)
		out, _ := f.gdn(exitGood, "plan", "--impact")
		wantText(t, out, "no effect found, but not everything was checked", gap)
		out, _ = f.gdn(exitGood, "apply", "--safe", "-v")
		_, result, _ := strings.Cut(out, "✓")
		wantText(t, result, gap)
		if c := f.lastChange(); c.Method != client.MethodWatched || !strings.Contains(c.Replay, gap) {
			t.Errorf("method %s, replay %q; want a bake and the gap", c.Method, c.Replay)
		}

		f.Edit("v TXT 2", "www A 192.0.2.1 ; proxied")
		f.gdn(exitGood, "apply", "--safe")
		if c := f.lastChange(); c.Method != client.MethodDirect || strings.Contains(c.Replay, "(") {
			t.Errorf("a record during that bake: method %s, replay %q", c.Method, c.Replay)
		}

		f.block(`http.path.startsWith("/xmlrpc")`)
		f.gdn(exitGood, "apply", "--coordinated", "--confirm-window", "2m", "--wait", "--accept-disruption")
		out, _ = f.gdn(exitGood, "rollout", "status")
		wantText(t, out, "custom rule 1 matched none of")
	})
}
