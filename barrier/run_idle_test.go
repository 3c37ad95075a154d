package barrier_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
)

// counted is a way to the store that counts one kind of call.
func (g *group) counted(name string) (*caller, *atomic.Int64) {
	calls := new(atomic.Int64)
	return &caller{Store: g.store, step: func(call string) error {
		if call == name {
			calls.Add(1)
		}
		return nil
	}}, calls
}

func aloneUntil(shared chan struct{}) func(*barrier.CoordinatorOptions) {
	return func(o *barrier.CoordinatorOptions) { o.Shared = func() <-chan struct{} { return shared } }
}

func TestLoneCoordinatorRestsOnlyBetweenRollouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, shared := newGroup(t, 1), make(chan struct{})
		store, renewals := g.counted("renew")
		member, coordinator := run(g.member(g.machines[0], g.direct()).Run), g.coordinate(store, aloneUntil(shared))
		renewalsIn := func(d time.Duration) int64 {
			synctest.Wait()
			renewals.Store(0)
			time.Sleep(d)
			synctest.Wait()
			return renewals.Load()
		}
		if n := renewalsIn(time.Hour); n != 0 {
			t.Errorf("%d renewals in an idle hour", n)
		}
		g.propose("d1", 0)
		synctest.Wait()
		g.is(barrier.Committed)

		// No notification announces a deadline.
		endAll(t, member)
		g.propose("d2", 0)
		time.Sleep(time.Hour)
		g.is(barrier.Aborted)

		close(shared)
		if n := renewalsIn(time.Minute); n != 60 {
			t.Errorf("%d renewals in a minute on a shared store, want 60", n)
		}
		endAll(t, coordinator)
	})
}

func TestRestingCoordinatorIsFencedByAnUnnoticedRival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 1)
		store, commits := g.counted("commit")
		member, first := run(g.member(g.machines[0], g.direct()).Run), g.coordinate(store, aloneUntil(make(chan struct{})))
		time.Sleep(time.Minute)
		rival := g.coordinate(g.direct())
		synctest.Wait()
		g.propose("d1", 0)
		if after := g.committedAfter(); after < 10*time.Second || commits.Load() != 0 {
			t.Errorf("committed after %s, with %d attempts by the deposed coordinator", after, commits.Load())
		}
		endAll(t, rival)
		time.Sleep(2 * time.Second)
		if claim := g.row().Claim; claim != 3 {
			t.Errorf("the claim is %d, so the first coordinator has not competed again", claim)
		}
		endAll(t, member, first)
	})
}

func TestIdleMemberPollsLessUntilSomethingHappens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 1)
		var down atomic.Bool
		deaf := &caller{Store: g.store, mute: true, step: func(string) error {
			if down.Load() {
				return errors.New("down")
			}
			return nil
		}}
		m := g.member(g.machines[0], deaf, func(o *barrier.MemberOptions) { o.IdlePoll = 5 * time.Second })
		coordinator := g.coordinate(g.direct())
		synctest.Wait() // its claim changes the row
		member := run(m.Run)
		wantAfter := func(d time.Duration, idle, stale bool, age time.Duration) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if s := m.Status(); m.Idle() != idle || s.Stale != stale || s.Observation != age {
				t.Fatalf("idle %t, stale %t, last read %s ago; want %t, %t, %s", m.Idle(), s.Stale, s.Observation, idle, stale, age)
			}
		}
		wantAfter(59*time.Second, false, false, 0)
		wantAfter(10*time.Second, true, false, 4*time.Second)
		down.Store(true)
		wantAfter(5*time.Second, false, true, 9*time.Second)
		down.Store(false)
		wantAfter(59*time.Second, false, false, 0)
		wantAfter(time.Second, true, false, 0)

		g.propose("d1", 0)
		wantAfter(6*time.Second, false, false, 0)
		g.serve("d1")
		endAll(t, member, coordinator)
	})
}
