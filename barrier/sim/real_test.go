package sim

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/test/support/testseeds"
)

var realCount = flag.Int("sim.real", 150, "how many schedules TestRealDrivers runs")

func TestRealDrivers(t *testing.T) {
	if *seed >= 0 {
		r := runReal(t, Options{Seed: uint64(*seed), Trace: true})
		t.Logf("faults:\n  %s\n%s", strings.Join(r.Faults, "\n  "), strings.Join(r.Trace, "\n"))
		if r.Violation != nil {
			t.Fatal(r.Violation)
		}
		return
	}
	schedules := testseeds.Count(*realCount)
	var reached Coverage
	for i := range uint64(schedules) {
		n := *from + i
		r := runReal(t, Options{Seed: n})
		if r.Violation != nil {
			t.Fatalf("seed %d: %v\nreplay: go test ./barrier/sim -run TestRealDrivers -sim.seed=%d -v", n, r.Violation, n)
		}
		reached.Add(r.Coverage)
	}
	t.Logf("reached in %d schedules:\n%v", schedules, reached)
	for _, c := range []Case{ConfirmedCase, RevertedCase, AbortedByNack, RestartInWindow, LeaseLost, Guess, Superseded} {
		if schedules >= 150 && reached[c] == 0 {
			t.Errorf("never reached: %v", c)
		}
	}
}

func TestRealDriversReplay(t *testing.T) {
	for seed := range uint64(5) {
		o := Options{Seed: seed, Trace: true}
		if first, again := runReal(t, o), runReal(t, o); !slices.Equal(first.Trace, again.Trace) || first.Took != again.Took {
			t.Errorf("seed %d ran differently", seed)
		}
	}
}

// runReal runs one schedule with stages and the real drivers.
func runReal(t *testing.T, o Options) (result Result) {
	synctest.Test(t, func(*testing.T) {
		o.Stages = true
		w := newWorld(o)
		r := &realDrivers{w: w, began: time.Now(), inbox: make(chan func(), 64), alarm: time.NewTimer(0)}
		w.drivers = r
		r.planStageOutage()
		result = w.run()
		for _, p := range w.processes {
			p.die()
		}
		r.running.Wait()
		for _, m := range r.members {
			m.checkReleased()
		}
		result.Violation = w.check.violation
	})
	return result
}

// realDrivers connects real members and coordinators to a world. Only the test's goroutine touches
// the world. The drivers' goroutines send it functions to run, and block until they get a result.
type realDrivers struct {
	w       *world
	began   time.Time
	inbox   chan func()
	alarm   *time.Timer
	running sync.WaitGroup
	members []*realMember

	stagesDown bool // the stage store fails, although the row can be read
}

var (
	errExited = errors.New("the process has exited")
	quiet     = slog.New(slog.DiscardHandler)
)

func (r *realDrivers) await(end time.Duration) {
	q := &r.w.queue
	for {
		// Wait for every goroutine to block, so that the order of events depends only on the seed.
		synctest.Wait()
		now := time.Since(r.began)
		for len(r.inbox) > 0 {
			q.push(now, <-r.inbox)
		}
		next := end
		if len(q.heap) > 0 {
			next = min(next, q.heap[0].at)
		}
		if next <= now {
			return
		}
		r.alarm.Reset(next - now)
		select {
		case <-r.alarm.C:
		case do := <-r.inbox:
			q.push(time.Since(r.began), do)
		}
	}
}

// planStageOutage schedules the next outage of the stage store.
func (r *realDrivers) planStageOutage() {
	w := r.w
	begin := w.now + w.between(time.Second, 40*time.Second)
	w.at(begin, func() { r.stagesDown = true })
	w.at(begin+w.between(10*time.Millisecond, 3*time.Second), func() {
		r.stagesDown = false
		r.planStageOutage()
	})
}

// link is one real process's connection to the world. It implements the methods of the store that
// members and coordinators share.
type link struct {
	barrier.Store // nil; no driver calls the remaining methods

	r     *realDrivers
	w     *world
	p     *process
	life  int
	alive context.Context // ends when the process exits
	hints chan struct{}
}

func (r *realDrivers) newLink(p *process) *link {
	alive, exit := context.WithCancel(context.Background())
	l := &link{r: r, w: r.w, p: p, life: p.life, alive: alive, hints: make(chan struct{}, 1)}
	p.exit, p.sleeping = exit, true
	p.wake = func() {
		p.sleeping = true // a real process can always receive a notification
		select {
		case l.hints <- struct{}{}:
		default:
		}
	}
	return l
}

// start runs the process's main function. The delay is not a whole number of milliseconds, so that
// the timers of two processes do not fire together.
func (l *link) start(main func()) {
	delay := time.Duration(l.w.rng.Int64N(int64(200 * time.Millisecond)))
	l.p.after(delay, func() { l.r.running.Go(main) })
}

// post runs do in the world, unless the process exits first.
func (l *link) post(do func()) {
	if l.alive.Err() != nil {
		return
	}
	l.r.inbox <- func() {
		if l.p.life == l.life {
			do()
		}
	}
}

// perform starts an operation in the world, and blocks until it calls done or ctx ends. It does
// neither while the process is paused.
func perform[T any](ctx context.Context, l *link, start func(done func(T, error))) (T, error) {
	type result struct {
		value T
		err   error
	}
	var none T
	if err := ctx.Err(); err != nil {
		return none, err
	}
	results := make(chan result, 2) // one from the operation and one from ctx
	done := func(v T, err error) { results <- result{v, err} }
	l.post(func() { l.p.deliver(l.life, func() { start(done) }) })
	for expired := ctx.Done(); ; {
		select {
		case r := <-results:
			return r.value, r.err
		case <-l.alive.Done():
			return none, errExited
		case <-expired:
			// Return slightly later, so that a driver's timer for the same instant always fires first.
			expired = nil
			l.post(func() { l.p.after(10*time.Microsecond, func() { done(none, ctx.Err()) }) })
		}
	}
}

// untimed drops the network's own timeouts, so that only the driver's context ends a lost call.
func untimed[T any](done func(T, error)) func(T, error) {
	return func(v T, err error) {
		if !errors.Is(err, errTimeout) {
			done(v, err)
		}
	}
}

// request calls the store over the simulated network.
func request[T any](ctx context.Context, l *link, what string, apply func() (T, error)) (T, error) {
	return perform(ctx, l, func(done func(T, error)) { call(l.p, what, apply, untimed(done)) })
}

// write is request for a call that returns only an error.
func (l *link) write(ctx context.Context, what string, apply func() error) error {
	_, err := request(ctx, l, what, func() (struct{}, error) { return struct{}{}, apply() })
	return err
}

// misbehaves reports whether to inject a fault of probability p.
func (l *link) misbehaves(p float64) bool { return !l.w.healed && l.w.chance(p) }

func (l *link) Watch(context.Context, barrier.Topic) <-chan struct{} { return l.hints }

func (l *link) Stages(ctx context.Context, r barrier.Ref) (barrier.Stages, error) {
	s := l.w.store
	return request(ctx, l, "stages", func() (barrier.Stages, error) {
		if l.r.stagesDown && !l.w.healed {
			return barrier.Stages{}, errRefused
		}
		if ro := s.head.Rollout; ro == nil || ro.Ref != r {
			// This store holds only the newest rollout's stages.
			return barrier.Stages{}, barrier.ErrUnknown
		}
		return s.stages, nil
	})
}

func (l *link) StartStage(ctx context.Context, r barrier.Ref, t barrier.Token, stage int) error {
	return l.write(ctx, string(barrier.StartStage), func() error { return l.w.store.startStage(r, t, stage) })
}
