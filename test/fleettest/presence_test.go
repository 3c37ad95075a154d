package fleettest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// within fails the test if run takes longer than limit, in virtual time.
func (f fleet) within(limit time.Duration, what string, run func()) {
	f.t.Helper()
	began := time.Now()
	run()
	took := time.Since(began)
	f.t.Logf("%s took %s", what, took)
	if took > limit {
		f.t.Errorf("%s took %s, want at most %s", what, took, limit)
	}
}

// sendMove queues a safe change of the site's origin, which needs a trial, and of its TXT record.
func (f fleet) sendMove(text string) *client.Change {
	f.t.Helper()
	f.edit(text, f.Origin("page"))
	res, err := f.API.Apply(f.t.Context(), client.ApplyRequest{Safe: true, Queue: true})
	f.Must(res, err)
	return res.Change
}

func (f fleet) presenceOf(name string) string {
	f.t.Helper()
	nodes, err := f.API.Nodes(f.t.Context(), client.PageOptions{})
	f.Must(nodes, err)
	return nodes.Items[slices.IndexFunc(nodes.Items, func(n client.Node) bool { return n.Name == name })].Presence
}

func (f fleet) awaitTrialOn(n *rig.Node) {
	f.t.Helper()
	f.eventually("the trial", []*rig.Node{n}, func(n *rig.Node) error {
		if s := n.Status(); s.Trial == "" {
			return fmt.Errorf("it is at %+v", s)
		}
		return nil
	})
}

// breakDisk makes every write of a running node fail. The repair restarts it.
func (f fleet) breakDisk(n *rig.Node) (repair func()) {
	away := filepath.Join(f.t.TempDir(), "state")
	f.Must(nil, os.Rename(n.StateDir(), away))
	return func() {
		n.Stop()
		f.Must(nil, os.Rename(away, n.StateDir()))
		n.Start()
	}
}

// absences are the ways in which a node can go missing. Each returns its repair.
var absences = []struct {
	name  string
	cause func(fleet, *rig.Node) (repair func())
}{
	{"killed", func(_ fleet, n *rig.Node) func() {
		n.Crash()
		return n.Start
	}},
	{"stopped", func(_ fleet, n *rig.Node) func() {
		n.Stop()
		return n.Start
	}},
	{"cut off", func(f fleet, n *rig.Node) func() {
		f.Disconnect(n.Name)
		return func() {
			f.Reconnect(n.Name)
			elapse(time.Second)
		}
	}},
}

func TestChangesContinueWithoutAnAbsentNode(t *testing.T) {
	for _, absence := range absences {
		t.Run(absence.name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startSite(t, 5)
				other := f.pipelines(1)[0]
				other.publish(changeSet(op("add", "a", "TXT", "text")))
				away := f.Nodes[0]
				repair := absence.cause(f, away)
				f.within(45*time.Second, "the move", func() {
					move := f.sendMove("2")
					f.within(25*time.Second, "another zone's record", func() { other.publish(changeSet(op("add", "b", "TXT", "text"))) })
					out, _ := f.gdn(exitGood, "change", "wait", move.ID)
					wantText(t, out, "live on 4 nodes", "absent: edge-1 ", "last served v3")
				})
				if ro := f.WantState(client.CurrentRollout, barrier.Confirmed); ro.EpochSize != 4 {
					t.Errorf("the trial had %d members, want 4", ro.EpochSize)
				}
				f.within(2*time.Second, "a record and a purge", func() {
					c := other.await(other.send(changeSet(op("add", "c", "TXT", "text"))), client.ChangeServed)
					if a := c.Absent; a == nil || a.Count != 1 || a.Nodes[0].Name != "" || a.Nodes[0].Version != 3 {
						t.Errorf("a tenant sees the absent nodes as %+v, want one on v3 without its name", a)
					}
					_, notes := f.gdn(exitGood, "cache", "purge", rig.Zone, "--all", "--wait")
					wantText(t, notes, "absent: edge-1 ")
				})

				repair()
				if away.Ready() && away.Status().Version != f.Nodes[1].Status().Version {
					t.Error("the node is ready with old content")
				}
				f.serves("2", "page")
				elapse(time.Second)
				f.gdn(exitGood, "change", "wait", f.sendMove("3").ID)
				if ro := f.WantState(client.CurrentRollout, barrier.Confirmed); ro.EpochSize != 5 || !away.Ready() {
					t.Errorf("after the node's return, the trial had %d members, and its readiness is %t", ro.EpochSize, away.Ready())
				}
			})
		})
	}
}

func TestChangesContinueWithANodeThatIsOutOfDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 5)
		f.breakDisk(f.Nodes[0])
		f.within(45*time.Second, "the move", func() {
			f.prints([]string{"change", "wait", f.sendMove("2").ID}, "live on 5 nodes")
		})
		if ro := f.WantState(client.CurrentRollout, barrier.Confirmed); ro.EpochSize != 4 {
			t.Errorf("the trial had %d members, want 4", ro.EpochSize)
		}
		f.serves("2", "page")
	})
}

func TestTrialOmitsNodesThatKeepRestartingOrNeverStarted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 3)
		for range 2 {
			elapse(9 * time.Second)
			f.Nodes[0].Crash()
			f.Nodes[0].Start()
		}
		elapse(time.Second)
		f.gdn(exitGood, "node", "add", "spare", "--cohort")
		f.edit("2", f.Origin("page"))
		_, notes := f.gdn(exitGood, "apply", "--safe")
		wantText(t, notes, "trying v2 on 2 nodes", "absent: spare has never connected", "recent start or a disk failure: edge-1")
		f.serves("2", "page")
	})
}

func TestOnlyANormalRestartDuringATrialRepeatsIt(t *testing.T) {
	restart := func(n *rig.Node, end func()) {
		end()
		n.Start()
	}
	t.Run("normal", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			f := startSite(t, 2)
			move, canary := f.sendMove("2"), f.Nodes[0]
			f.awaitTrialOn(canary)
			restart(canary, canary.Stop)
			f.within(45*time.Second, "the move", func() { f.gdn(exitGood, "change", "wait", move.ID) })
			f.serves("2", "page")
		})
	})
	t.Run("a normal one before the node's stage does not excuse a crash", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			f := startSite(t, 2)
			move, last := f.sendMove("2"), f.Nodes[1]
			f.awaitTrialOn(f.Nodes[0])
			restart(last, last.Stop)
			f.awaitTrialOn(last)
			restart(last, last.Crash)
			f.AwaitEnd(move.Rollout, barrier.Reverted)
			elapse(5 * time.Second)
			wantText(t, f.lastChange().State, client.ChangeReverted)
		})
	})
}

func TestDiskThatFailsAfterTheVoteOnlyRepeatsTheTrial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 2)
		move := f.sendMove("2")
		f.awaitTrialOn(f.Nodes[0])
		f.breakDisk(f.Nodes[1])
		f.within(45*time.Second, "the move", func() { f.gdn(exitGood, "change", "wait", move.ID) })
		f.serves("2", "page", f.Nodes[0])
	})
}

func TestTrialNeedsHalfOfTheCohort(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 4)
		for _, n := range f.Nodes[1:] {
			n.Crash()
		}
		elapse(20 * time.Second)
		f.gdn(exitGood, "record", "add", rig.Zone, "direct", "TXT", "text", "--publish", "--wait")

		move := f.sendMove("2")
		elapse(20 * time.Second)
		out, _ := f.gdn(exitGood, "change", "show", move.ID)
		wantText(t, out, "queued: its trial needs 2 nodes", "edge-3 is silent and last served v1")
		out, _ = f.gdn(exitGood, "record", "add", rig.Zone, "later", "TXT", "text", "--publish")
		wantText(t, out, "which waits for nodes")

		f.Nodes[1].Start()
		f.gdn(exitGood, "change", "wait", move.ID)
		f.serves("2", "page", f.Nodes[:2]...)

		// An explicit rollout still needs the whole cohort.
		elapse(30 * time.Second)
		f.edit("3", f.Origin("page"))
		f.rejects([]string{"apply", "--coordinated", "--accept-disruption"}, "unreachable nodes edge-3, edge-4")
	})
}

func TestMembershipChangesDuringATrial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 3)
		move := f.sendMove("2")
		f.awaitTrialOn(f.Nodes[0])
		f.AddNode(client.NewNode{Name: "edge-4", Cohort: true})
		f.gdn(exitGood, "node", "drain", "edge-3")
		f.AwaitEnd(move.Rollout, barrier.Confirmed)
		f.serves("2", "page")

		move = f.sendMove("3")
		f.awaitTrialOn(f.Nodes[0])
		f.gdn(exitGood, "node", "rm", "edge-1")
		removed, err := api.NewNodeClient(f.URL, f.Nodes[0].Token, f.HTTP)
		f.Must(nil, err)
		_, err = removed.Self(t.Context())
		wantCode(t, err, "unauthenticated")
		f.gdn(exitGood, "change", "wait", move.ID)
		var names []string
		for _, m := range f.WantState(client.CurrentRollout, barrier.Confirmed).Members {
			names = append(names, m.Name)
		}
		slices.Sort(names)
		if !slices.Equal(names, []string{"edge-2", "edge-4"}) {
			t.Errorf("the change was confirmed by %v, want edge-2 and edge-4", names)
		}
	})
}

func TestNodeOutsideTheCohortIsSoonAbsent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		outsider := f.AddNode(client.NewNode{Name: "outsider"})
		elapse(45 * time.Second)
		wantText(t, f.presenceOf("outsider"), "present")
		outsider.Crash()
		f.within(16*time.Second, "a record", func() { f.gdn(exitGood, "record", "add", rig.Zone, "a", "TXT", "text", "--publish", "--wait") })
		out, notes := f.gdn(exitGood, "status")
		wantText(t, out+notes, "1 of 2", "outsider is silent and last served v1")

		f.Nodes[0].Stop()
		f.rejects([]string{"cache", "purge", rig.Zone, "--all", "--wait", "--timeout", "2s"}, "have not applied the purge")
		f.rejects([]string{"record", "add", rig.Zone, "b", "TXT", "text", "--publish", "--wait", "--timeout", "20s"}, "0 of 1")
	})
}

// A node's first heartbeat can be stored before the acknowledgement that lists its features.
func TestStartingNodeDoesNotFailAnApply(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		created, err := f.API.CreateNode(t.Context(), client.NewNode{Name: "starting"})
		f.Must(created, err)
		starting, err := api.NewNodeClient(f.URL, created.Secret, f.HTTP)
		f.Must(starting, err)
		f.Must(starting.Self(t.Context()))
		f.gdn(exitGood, "node", "list") // stores the contact
		f.gdn(exitGood, "settings", "set", rig.Zone, "compression=on")
		f.gdn(exitGood, "apply")
	})
}
