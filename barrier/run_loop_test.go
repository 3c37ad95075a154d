package barrier_test

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/guardyn-edge/guardyn/barrier"
)

// noisy is a store that notifies the watchers of one topic without a pause, and has closed the
// channels of the others.
type noisy struct {
	*caller
	topic barrier.Topic
}

func (n noisy) Watch(_ context.Context, topic barrier.Topic) <-chan struct{} {
	hints := make(chan struct{}, 100)
	if topic != n.topic {
		close(hints)
		return hints
	}
	for range cap(hints) {
		hints <- struct{}{}
	}
	return hints
}

func TestRunPacesItsReads(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		read  string // "look" for a member, "current" for a coordinator
		topic barrier.Topic
		want  time.Duration // from one read to the next; each takes 100 ms
	}{
		"member, closed channel":       {"look", "", 1100 * ms},
		"member, notifications":        {"look", barrier.TopicHead, 120 * ms},
		"coordinator, closed channels": {"current", "", 1100 * ms},
		"coordinator, head":            {"current", barrier.TopicHead, 200 * ms},
		"coordinator, votes":           {"current", barrier.TopicVotes, 200 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, 1)
				var reads []time.Time
				store := noisy{topic: tt.topic, caller: &caller{Store: g.store, step: func(call string) error {
					if call == tt.read {
						reads = append(reads, time.Now())
						time.Sleep(100 * ms)
					}
					return nil
				}}}
				var p *process
				if tt.read == "look" {
					p = run(g.member(g.machines[0], g.direct(), func(o *barrier.MemberOptions) { o.Store = store }).Run)
				} else {
					p = g.coordinate(g.direct(), func(o *barrier.CoordinatorOptions) { o.Store = store })
				}
				time.Sleep(10*time.Second + ms)
				endAll(t, p)
				if got := reads[len(reads)-1].Sub(reads[len(reads)-2]); got != tt.want {
					t.Errorf("it reads every %v, want %v", got, tt.want)
				}
			})
		})
	}
}

// countingContext never ends, and counts the contexts derived from it that are not yet cancelled.
type countingContext struct {
	context.Context
	done     chan struct{}
	children atomic.Int64
}

func (c *countingContext) Done() <-chan struct{} { return c.done }

// AfterFunc is how package context registers a child with a foreign parent.
func (c *countingContext) AfterFunc(func()) (stop func() bool) {
	c.children.Add(1)
	return func() bool {
		c.children.Add(-1)
		return true
	}
}

func TestDriversCancelTheirContexts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, ctx := newGroup(t, 1), &countingContext{Context: context.Background(), done: make(chan struct{})}
		member, coordinator := g.member(g.machines[0], g.direct()), g.coordinator(g.direct())
		for second := range 20 {
			if second == 1 {
				g.propose("d1", time.Minute)
			}
			_, polling := member.Poll(ctx)
			_, looking := coordinator.Look(ctx)
			if n := ctx.children.Load(); polling != nil || looking != nil || n != 0 {
				t.Fatalf("after %d s, %d contexts remain: %v, %v", second, n, polling, looking)
			}
			time.Sleep(time.Second)
		}
		g.is(barrier.Confirmed)
		if _, err := g.store.Join(t.Context(), "m0", "successor", 1); err != nil {
			t.Fatal(err)
		}
		if err := member.Run(ctx); !errors.Is(err, barrier.ErrSuperseded) || ctx.children.Load() != 0 {
			t.Errorf("Run() = %v, and %d contexts remain", err, ctx.children.Load())
		}
	})
}

// logTo returns a logger of the default level whose lines have no time.
func logTo(out *strings.Builder) *slog.Logger {
	return slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}}))
}

func TestDriversLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 1)
		m := g.machines[0]
		m.bytes["t:d1"] = "corrupt"
		m.memory.Confirmed = barrier.Pointer{Digest: "t:d0"}
		var memberLog, coordinatorLog strings.Builder
		var failed sync.Map
		link := &caller{Store: g.store, step: func(call string) error {
			_, repeated := failed.LoadOrStore(call, true)
			if !repeated && slices.Contains([]string{"withdraw", "commit", "release"}, call) {
				return errDown
			}
			return nil
		}}
		member := run(g.member(m, link, func(o *barrier.MemberOptions) { o.Logger = logTo(&memberLog) }).Run)
		synctest.Wait()
		coordinator := g.coordinate(link, func(o *barrier.CoordinatorOptions) { o.Logger = logTo(&coordinatorLog) })
		g.propose("d1", time.Minute)
		time.Sleep(13 * time.Second)
		m.mu.Lock()
		m.sick = "sick"
		m.mu.Unlock()
		time.Sleep(5 * time.Second)
		endAll(t, member, coordinator)

		got := regexp.MustCompile(`coordinator-\w+`).ReplaceAllString(memberLog.String()+coordinatorLog.String(), "c")
		want := `level=INFO msg=rollout member=m0 act=join generation=0
level=INFO msg=rollout member=m0 act=build generation=0
level=INFO msg=rollout member=m0 act=swap generation=0
level=WARN msg="cannot use the local artefact; fetching it again" member=m0 digest=t:d1 error="artefact has digest t:corrupt, expected t:d1"
level=INFO msg=rollout member=m0 act=build generation=1
level=INFO msg=rollout member=m0 act=ack generation=1
level=INFO msg=rollout member=m0 act=remember generation=1
level=INFO msg=rollout member=m0 act=swap generation=1
level=WARN msg=rollout member=m0 act=withdraw generation=1 reason=sick error=injected
level=INFO msg=rollout member=m0 act=withdraw generation=1 reason=sick
level=INFO msg=rollout member=m0 act=build generation=0
level=INFO msg=rollout member=m0 act=swap generation=0
level=INFO msg=rollout member=m0 act=remember generation=0
level=INFO msg="coordinator lease acquired" coordinator=c token=1
level=WARN msg="coordinator could not advance the rollout; will retry" coordinator=c error="commit generation 1 (r1): injected"
level=INFO msg=rollout coordinator=c verb=commit generation=1 members=1 reason=""
level=INFO msg=rollout coordinator=c verb=revert generation=1 members=1 reason="failed on m0: sick"
level=WARN msg="could not release the coordinator lease; it will expire" coordinator=c error=injected
`
		if d := cmp.Diff(want, got); d != "" {
			t.Errorf("(-want +got):\n%s", d)
		}
	})
}

func TestCoordinatorStopsQuietly(t *testing.T) {
	g := newGroup(t, 1)
	ctx, stop := context.WithCancel(t.Context())
	c := &caller{Store: g.store, step: func(call string) error {
		if call == "current" {
			stop()
		}
		return nil
	}}
	var log strings.Builder
	barrier.NewCoordinator(barrier.CoordinatorOptions{Store: c, Leases: c, Logger: logTo(&log)}).Run(ctx)
	if strings.Contains(log.String(), "WARN") {
		t.Error(log.String())
	}
}

func TestCoordinatorForgetsALeaseThatItLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 1)
		c, calls := g.recorded()
		co := g.coordinator(c)
		expect := func(when string, want ...string) {
			t.Helper()
			*calls = nil
			_, _ = co.Look(t.Context())
			if !slices.Equal(*calls, want) {
				t.Errorf("%s, it calls %v, want %v", when, *calls, want)
			}
		}
		ended, end := context.WithCancel(t.Context())
		end()
		expectAtExit := func(when string, want ...string) {
			t.Helper()
			*calls = nil
			co.Run(ended)
			if !slices.Equal(*calls, want) {
				t.Errorf("when it stops %s, it calls %v, want %v", when, *calls, want)
			}
		}
		if err := g.store.Claim(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		expect("behind the claim", "acquire", "current", "release")
		expect("after stepping down", "acquire", "current")
		time.Sleep(time.Minute)
		if _, err := g.store.Acquire(t.Context(), "rival", time.Minute); err != nil {
			t.Fatal(err)
		}
		expect("when it is deposed", "renew", "acquire")
		expect("as a standby", "acquire")
		_, _ = co.Look(ended)
		expectAtExit("after a failed Acquire", "acquire")
		expect("as a standby", "acquire")
		expectAtExit("as a standby")
	})
}

func TestCoordinatorDecidesSoonAfterASuspension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 1)
		var suspend atomic.Bool
		c := &caller{Store: g.store, step: func(call string) error {
			if call == "current" && suspend.Swap(false) {
				time.Sleep(time.Hour)
			}
			return nil
		}}
		defer endAll(t, append(g.runMembers(), g.coordinate(c))...)
		time.Sleep(15 * time.Second)
		suspend.Store(true)
		time.Sleep(time.Hour + time.Minute)
		g.propose("d1", 0)
		time.Sleep(2 * time.Second)
		g.is(barrier.Committed)
	})
}
