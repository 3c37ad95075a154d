package fleettest_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// startMixedIncident leaves the first of two nodes outside the cohort. Unlike a member, it does not read
// the rollout state every second, so only its polls bring it news.
func startMixedIncident(t *testing.T) *incident {
	in := startIncident(t, 2)
	in.f.gdn(exitGood, "node", "drain", "edge-1")
	elapse(6 * time.Second)
	in.f.setText("v", "2") // starts a new long poll
	return in
}

func TestUndoReachesEveryNodeRightAfterAnOutage(t *testing.T) {
	for _, outage := range []time.Duration{0, 42 * time.Second} {
		t.Run(outage.String(), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				in := startMixedIncident(t)
				in.restartControl(func() { elapse(outage) })
				in.repairs(in.tenant, "undo", in.mistake)
				in.wantOrigin(true)
			})
		})
	}
}

func TestUndoReachesANodeThatCannotStoreALaterChange(t *testing.T) {
	for _, failingFor := range []time.Duration{100 * time.Millisecond, 45 * time.Second} {
		t.Run(failingFor.String(), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				in := startMixedIncident(t)
				// A directory in place of the state file fails the writes, and leaves the snapshots readable.
				state := filepath.Join(in.f.Nodes[0].StateDir(), "state.json")
				in.f.Must(nil, os.Remove(state))
				in.f.Must(nil, os.Mkdir(state, 0o700))
				in.f.gdn(exitGood, "record", "add", rig.Zone, "first", "A", "192.0.2.1", "--publish", "--accept-disruption")
				elapse(failingFor)
				in.f.prints([]string{"node", "list", "--json"}, "disk_failed")
				in.repairs(in.tenant, "undo", in.mistake)

				// The node still tries again by itself.
				in.f.gdn(exitGood, "record", "add", rig.Zone, "second", "A", "192.0.2.2", "--publish", "--accept-disruption")
				elapse(time.Second)
				in.f.Must(nil, os.Remove(state))
				elapse(6 * time.Second)
				in.f.answers("second.example.com", dns.TypeA, "192.0.2.2")
			})
		})
	}
}
