package fleettest_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// replaceDatabase starts the control plane on a backup. The nodes keep running.
func (f *restorable) replaceDatabase(backup string) {
	f.cfg.DatabaseURL = "sqlite:" + filepath.Join(f.t.TempDir(), "restored.db")
	f.Must(nil, store.Restore(f.t.Context(), f.cfg.DatabaseURL, backup))
	f.restart()
	f.HTTP.CloseIdleConnections()
}

func (f *restorable) publishName(name string) {
	f.t.Helper()
	f.gdn(exitGood, "record", "add", "own.example", name, "TXT", "text")
	f.gdn(exitGood, "apply", "--direct", "--accept-disruption")
	elapse(2 * time.Second)
}

func (f *restorable) hasName(n *rig.Node, name string) bool {
	answer, err := n.Lookup(name+".own.example", dns.TypeTXT)
	f.Must(answer, err)
	return len(answer.Answer) > 0
}

// Only edge-2 has the record "lost". It returns after the restored database has passed its generation.
func TestOvertakenNodeKeepsItsVersionUntilTheChoice(t *testing.T) {
	for name, c := range map[string]struct{ newEpoch, adopt bool }{
		"adopted": {adopt: true}, "dropped": {},
		"adopted in a new epoch": {newEpoch: true, adopt: true}, "dropped in a new epoch": {newEpoch: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startRestorable(t)
				stale, witness := f.Nodes[0], f.Nodes[1]
				stale.Stop()
				f.publishName("lost")
				witness.Stop()
				f.replaceDatabase(f.backup)
				stale.Start()
				elapse(80 * time.Second)
				if c.newEpoch {
					f.gdn(exitGood, "recover", "--bump-epoch")
				}
				f.publishName("one")
				f.publishName("two")

				witness.Start()
				elapse(10 * time.Second)
				f.restart()
				elapse(70 * time.Second)
				if !f.hasName(witness, "lost") || !witness.Ready() {
					t.Fatal("the node has dropped its version, or is not ready")
				}
				f.wantOpenProblem("history_lost")
				f.matches("node list", "edge-2 .*AHEAD")
				f.matches("plan", "which nodes serve and the database has lost")
				f.rejects([]string{"recover", "--adopt"}, "own.example", "--accept-disruption")
				if c.adopt {
					f.gdn(exitGood, "recover", "--adopt", "--accept-disruption")
				} else {
					f.gdn(exitGood, "recover", "--bump-epoch")
					elapse(70 * time.Second)
					if !f.hasName(witness, "lost") {
						t.Fatal("the node has dropped its version before the apply")
					}
					f.gdn(exitGood, "apply", "--direct", "--accept-disruption")
				}
				elapse(70 * time.Second)
				for _, n := range f.Nodes {
					if f.hasName(n, "lost") != c.adopt || f.hasName(n, "two") == c.adopt {
						t.Errorf("%s does not serve the chosen side", n.Name)
					}
				}
				f.matches("status", "Everything you have saved is live")
			})
		})
	}
}

func TestBuiltInNodeDoesNotStartTheWaitForOthers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startRestorable(t)
		f.cfg.BuiltInNode = "edge-1"
		f.restore()
		f.Nodes[0].Start()
		elapse(2 * time.Minute)
		f.wantObstacle("nodes_unreported")
		f.Nodes[1].Start()
		elapse(5 * time.Second)
		f.wantObstacle("")
	})
}

func TestLostRevertIsNoEvidence(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startRestorable(t)
		f.gdn(exitGood, "record", "add", "own.example", "tried", "TXT", "text")
		id := f.StartRollout(window(time.Minute, 30*time.Second))
		f.answers("tried.own.example", dns.TypeTXT, "text")
		f.gdn(exitGood, "rollout", "revert", id, "-m", "test")
		elapse(5 * time.Second)
		f.restore()
		f.gdn(exitGood, "recover", "--bump-epoch")
		f.publishName("later")
		for _, n := range f.Nodes {
			n.Start()
		}
		f.answers("later.own.example", dns.TypeTXT, "text")
		f.matches("status", "!has lost published changes")
	})
}

func TestRestoredDatabaseReportsUnknownNodes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startRestorable(t)
		late := f.AddNode(client.NewNode{Name: "late", Cohort: true})
		elapse(5 * time.Second)
		f.replaceDatabase(f.backup)
		elapse(70 * time.Second)
		f.gdn(exitGood, "node", "rm", "edge-2") // its polls are refused too
		elapse(70 * time.Second)
		f.matches("status", `unknown node at 127\.0\.2\.3 `, `!127\.0\.2\.2`, "gdn join-token create", "!Everything you have saved")
		f.rejects([]string{"doctor"}, "127.0.2.3", "gdn join-token create")
		f.wantOpenProblem("node_unknown")

		f.publishName("later")
		if f.hasName(late, "later") || !late.Ready() {
			t.Error("the unknown node got a version, or is not ready")
		}
		late.Stop()
		elapse(6 * time.Minute)
		f.matches("status", "!unknown node")
	})
}
