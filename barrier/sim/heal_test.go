package sim

import (
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
)

// idleWorld returns a running cohort with no planned faults and no proposers.
func idleWorld() *world {
	w := newWorld(Options{})
	w.plan = nil
	w.cfg = config{
		machines: 2, roster: 2, coordinators: 1, baseline: true,
		poll: time.Second, lease: 5 * time.Second, timeout: time.Second,
	}
	w.start()
	w.runFor(10 * time.Second)
	return w
}

func (w *world) runFor(d time.Duration) { w.until(w.now+d, func() bool { return false }) }

// Each scenario leaves a fault in flight when healing begins. Liveness must hold however long the
// fault takes to land.
func TestLivenessAfterFaultsInFlight(t *testing.T) {
	for name, inject := range map[string]func(w *world, delay time.Duration){
		"the join of a dead process supersedes the live one": func(w *world, delay time.Duration) {
			m := w.machines[0]
			w.holds = []hold{{"join", delay, 1}}
			m.start(newDisk())
			w.until(w.now+time.Minute, func() bool { return len(w.holds) == 0 })
			m.proc.crash()
		},
		"a stalled member records a generation that a restore lost": func(w *world, delay time.Duration) {
			w.store.save()
			w.propose("lost-1", 0)
			p := w.machines[0].proc
			_, err := w.store.propose(barrier.Proposal{
				ID: "lost-2", Proposer: "test", Digest: w.store.head.Committed.Digest,
				RosterRevision: w.store.roster.Revision, Seen: w.store.head.Generation,
			})
			w.check.must(err)
			w.until(w.now+time.Minute, w.decided)
			w.machines[1].proc.cutOut = true
			w.until(w.now+time.Minute, func() bool { return p.committed == w.store.head.Committed })
			p.frozen += delay // postpones the save that the member has just decided on
			w.store.restore()
		},
		"a claim from before a restore fences the coordinator": func(w *world, delay time.Duration) {
			w.store.save()
			c := w.coordinators[0]
			c.die()
			w.holds = []hold{{"claim", delay, 1}}
			c.start()
			w.until(w.now+time.Minute, func() bool { return len(w.holds) == 0 })
			w.store.restore()
			c.token, c.holder, c.claim = w.store.token, w.store.holder, w.store.token
		},
	} {
		t.Run(name, func(t *testing.T) {
			for delay := time.Second; delay <= 15*time.Second; delay += 250 * time.Millisecond {
				w := idleWorld()
				inject(w, delay)
				w.heal()
				if v := w.check.violation; v != nil {
					t.Fatalf("delay %v: %v", delay, v)
				}
			}
		})
	}
}

// A restore can return a trial to its vote, which then times out. A delayed revert that finds the
// rollout aborted has not lost a race against a confirmation.
func TestRevertOfAbortedRolloutIsNotCountedAsLost(t *testing.T) {
	w := idleWorld()
	m := w.machines[0]
	w.machines[1].proc.cutOut = true
	_, err := w.store.propose(barrier.Proposal{
		ID: "unanswered", Proposer: "test", Digest: w.store.head.Committed.Digest, Deadline: 5 * time.Second,
		RosterRevision: w.store.roster.Revision, Seen: w.store.head.Generation,
	})
	w.check.must(err)
	w.until(w.now+time.Minute, w.decided)
	err = w.store.revertByDeadman(w.store.head.Rollout.Ref, m.id, m.proc.boot, "late")
	if barrier.Code(err) != "decided" || w.cov[DeadmanLost] != 0 {
		t.Errorf("error %v, counted %d times", err, w.cov[DeadmanLost])
	}
}
