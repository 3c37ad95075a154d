package fleettest_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
)

func TestCohortCommitsAndRollsBackTogether(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startCohort(t)
		commits := func(command string) *client.Rollout {
			t.Helper()
			if out, _ := c.gdn(exitGood, command, "--coordinated", "--accept-disruption", "--wait"); !strings.Contains(out, "committed") {
				t.Fatalf("gdn %s printed %s", command, out)
			}
			return c.WantState(client.CurrentRollout, barrier.Committed)
		}
		c.next()
		r := commits("apply")
		if r.Open || r.EpochSize != 5 {
			t.Errorf("the rollout is %+v", r)
		}
		for _, m := range r.Members {
			if m.Vote != "ack" || m.BuildDigest != r.Members[0].BuildDigest {
				t.Errorf("%s: %+v", m.Name, m)
			}
		}
		c.settlesOn(1)
		c.wantServedBy(map[uint64]int{r.Generation: 5})

		if r := commits("rollback"); r.Kind != "rollback" {
			t.Errorf("the rollout is %+v", r)
		}
		c.settlesOn(0)
	})
}

// A dead node blocks rollouts until it is drained. Removing a node aborts a vote, and the roster
// cannot change during a trial.
func TestChangesOfTheRoster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startCohort(t)
		dead, drained := c.Node("edge-4"), c.Node("edge-3")
		c.Disconnect(dead.Name)
		c.Nodes = slices.Delete(c.Nodes, 3, 4)
		c.between(func() { c.nodes = slices.Clone(c.Nodes) })
		c.next()
		stuck := c.propose("--deadline", "3s")
		c.ends(stuck, exitAborted)
		c.gdn(exitGood, "node", "drain", dead.Name)
		if got := c.ends(c.propose(), exitGood); got.EpochSize != 4 {
			t.Errorf("%d nodes had to agree, want 4", got.EpochSize)
		}
		c.settlesOn(1)

		c.gdn(exitGood, "node", "undrain", dead.Name)
		c.next()
		voting := c.propose("--deadline", "1m")
		c.awaitVotes(voting, 4)
		c.gdn(exitGood, "node", "rm", dead.Name)
		ended := c.ends(voting, exitAborted)
		c.wantReason(ended, "roster")
		if ended.DecidedAt.After(ended.Deadline) {
			t.Errorf("aborted at %s, after the deadline", ended.DecidedAt)
		}

		// A drained node serves the live version throughout a trial.
		c.gdn(exitGood, "node", "drain", drained.Name)
		c.settled()
		trial := c.propose("--confirm-window", "1m", "--soak", "30s")
		c.AwaitGeneration(trial.Generation, c.Node("edge-1"), c.Node("edge-2"), c.Node("edge-5"))
		time.Sleep(time.Second)
		c.gdn(exitGood, "node", "undrain", drained.Name)
		c.gdn(exitGood, "rollout", "revert", "-m", "enough seen")
		c.ends(trial, exitReverted)

		replacement := c.AddNode(client.NewNode{Name: dead.Name, Cohort: true})
		c.settlesOn(1)
		replacement.Admin("/readyz")
		c.between(func() { c.nodes = slices.Clone(c.Nodes) })
		c.wantServedBy(map[uint64]int{stuck.Generation: 0, voting.Generation: 0, trial.Generation: 3})
	})
}

// An open rollout blocks all other publishing until an operator ends it.
func TestOneRolloutAtATime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startCohort(t)
		wantBlockedBy := func(r *client.Rollout) {
			t.Helper()
			c.next()
			for _, command := range []string{"apply", "apply --coordinated", "rollback", "rollback --coordinated"} {
				c.rejects(append(strings.Fields(command), "--accept-disruption", "--json"), r.ID, "rollout_open")
			}
		}
		c.next()
		c.gdn(exitGood, "apply", "--accept-disruption") // so that there is a version to roll back to
		c.settled()

		c.next()
		c.Disconnect("edge-1")
		voting := c.propose("--deadline", "1m")
		time.Sleep(time.Second)
		c.WantState(voting.ID, barrier.Staging)
		wantBlockedBy(voting)
		c.gdn(exitGood, "rollout", "abort", "-m", "something urgent")
		c.wantReason(c.ends(voting, exitAborted), "something urgent")
		c.Reconnect("edge-1")
		c.settled()

		trial := c.propose("--confirm-window", "1m", "--soak", "30s")
		c.AwaitGeneration(trial.Generation, c.Nodes...)
		time.Sleep(time.Second)
		wantBlockedBy(trial)
		c.gdn(exitGood, "rollout", "revert", "-m", "something urgent")
		c.gdn(exitGood, "apply", "--accept-disruption", "-m", "the urgent fix")
		c.settlesOn(c.mark)
		c.wantReason(c.ends(trial, exitReverted), "something urgent")
		c.wantServedBy(map[uint64]int{voting.Generation: 0})
	})
}
