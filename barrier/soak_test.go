package barrier_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
)

// playTrial runs one member and a coordinator, without hints, until the trial is decided. renew
// reports whether the member renews its evidence now and, if not, how long it sleeps.
func playTrial(t *testing.T, p barrier.Proposal, renew func(barrier.Situation) (bool, time.Duration)) (barrier.Verb, time.Duration) {
	t.Helper()
	const latency = 100 * time.Microsecond
	p = p.WithDefaults()
	s := situation(trial, trying)
	ro, own := s.View.Rollout, seat("a", acked)
	ro.EpochSize, ro.Window, ro.Soak, ro.EvidenceTTL = 1, p.Window, p.Soak, p.EvidenceTTL
	ro.ConfirmDeadline = decided.Add(p.Window)
	for member, coordinator := decided, decided; ; {
		if !member.After(coordinator) {
			s.View.Now, s.View.Ballot = member, own.Ballot
			due, sleep := renew(s)
			if due {
				var err error
				if own.Ballot, err = s.View.Converge(ref, own, s.Boot, "works", member); err != nil {
					t.Fatal(err)
				}
				sleep = 0
			}
			member = member.Add(sleep + latency)
			continue
		}
		row := barrier.Row{Head: s.View.Head, Seats: seats(own), Now: coordinator}
		d := barrier.Decide(row, barrier.Term{Token: claim})
		if d.Verb != barrier.Wait {
			return d.Verb, coordinator.Sub(decided)
		}
		if d.Again.Before(coordinator) {
			t.Fatalf("the coordinator spins: at %v it waits until %v", coordinator, d.Again)
		}
		coordinator = coordinator.Add(min(d.Again.Sub(coordinator), time.Second) + latency/2)
	}
}

func renewByStep(s barrier.Situation) (bool, time.Duration) {
	a := barrier.Step(s)
	return a.Act == barrier.ActConverge, a.Until - s.Clock
}

// renewByTTL is the schedule of older members, which ignore the end of the soak.
func renewByTTL(s barrier.Situation) (bool, time.Duration) {
	left := s.View.Rollout.EvidenceTTL/3 - s.View.Now.Sub(s.View.Ballot.RenewedAt)
	return left <= 0, left
}

func TestSoakCountsObservedTime(t *testing.T) {
	for _, ms := range []time.Duration{5, 20, 100, 150, 334, 700, 1000, 2500, 10_000, 600_000} {
		p := barrier.Proposal{Soak: ms * time.Millisecond, Window: 2 * ms * time.Millisecond}
		t.Run(fmt.Sprint(p.Soak), func(t *testing.T) {
			for _, p.EvidenceTTL = range []time.Duration{time.Hour, 0} {
				verb, at := playTrial(t, p, renewByStep)
				if verb != barrier.Confirm || at < p.Soak || at > p.Soak+20*time.Millisecond {
					t.Errorf("healthy member: %s after %v, want confirm when the soak ends", verb, at)
				}
			}
			if verb, at := playTrial(t, p, renewByTTL); verb != barrier.Confirm {
				t.Errorf("older member: %s after %v, want confirm", verb, at)
			}
			verb, at := playTrial(t, p, func(s barrier.Situation) (bool, time.Duration) {
				if s.View.Now.Sub(decided) >= p.Soak {
					return false, p.Window
				}
				return renewByStep(s)
			})
			if verb != barrier.Revert {
				t.Errorf("member that died during the soak: %s after %v, want revert", verb, at)
			}
		})
	}
}
