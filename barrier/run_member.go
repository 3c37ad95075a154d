package barrier

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// maxActs limits the actions in one poll. The longest sequence, from a new process to a running
// trial, takes nine.
const maxActs = 16

// maxPace caps the pause that limits a member's polling rate under frequent notifications.
const maxPace = 20 * time.Millisecond

// maxGlance is how long a member waits for the store before each step of a local revert. It lets
// the member notice a recovered store without being delayed by a hung one.
const maxGlance = 100 * time.Millisecond

// idleAfter is how long nothing must happen for a member to be idle. Notifications may lag behind the
// store's recovery from an outage for some of that time.
const idleAfter = time.Minute

// MemberOptions configures a [Member]. ID, Store, Artefacts, Host and Slots are required.
type MemberOptions struct {
	ID        MemberID
	Store     Voter
	Artefacts Fetcher
	Host      Host
	Slots     Slots
	Running   Pointer // the artefact that the Host already runs, if any
	Timing    Timing  // zero fields use DefaultTiming
	// IdlePoll, if longer than Timing.Poll, replaces it while the member is [Member.Idle]. It is then
	// the longest delay of a vote whose notification was lost.
	IdlePoll time.Duration

	Logger *slog.Logger // defaults to slog.Default
	// Boot identifies this process and defaults to a random ID. Clock is a monotonic clock and
	// defaults to the system's.
	Boot  BootID
	Clock func() time.Duration
}

// Fetcher is the part of Artefacts that a member needs.
type Fetcher interface {
	Get(ctx context.Context, d Digest) ([]byte, error)
}

// Member votes on rollouts and applies them to a [Host]. Call Poll or Run from a single goroutine.
// Status is safe for concurrent use.
type Member struct {
	o        MemberOptions
	host     guard
	sit      Situation
	prepared Prepared // the build described by sit.Local.Built
	last     View     // the last successful read
	seen     time.Duration
	active   time.Duration // the last time that it had a reason not to be idle
	judging  *aside        // in-flight health check
	writing  *aside        // in-flight Slots operation
	looking  *aside        // in-flight store read during a local revert

	mu     sync.Mutex
	status Status
	idle   bool
}

// NewMember loads the saved state and returns a Member. Call Run or Poll to start it. The error
// wraps ErrInvalid or an error from Slots.
func NewMember(ctx context.Context, o MemberOptions) (*Member, error) {
	if o.Boot == "" {
		o.Boot = BootID(rand.Text())
	}
	if err := CheckMember(o.ID, o.Boot); err != nil {
		return nil, err
	}
	for what, missing := range map[string]bool{
		"Store": o.Store == nil, "Artefacts": o.Artefacts == nil, "Host": o.Host == nil, "Slots": o.Slots == nil,
	} {
		if missing {
			return nil, fmt.Errorf("%w: MemberOptions.%s is required", ErrInvalid, what)
		}
	}
	if o.Clock == nil {
		start := time.Now()
		o.Clock = func() time.Duration { return time.Since(start) }
	}
	o.Logger = cmp.Or(o.Logger, slog.Default()).With("member", o.ID)
	o.Timing = o.Timing.withDefaults()
	memory, err := o.Slots.Load(ctx)
	if err != nil {
		return nil, fmt.Errorf("load member state: %w", err)
	}
	m := &Member{o: o, host: guard{o.Host, o.Logger}, sit: Situation{
		Self: o.ID, Boot: o.Boot, Timing: o.Timing, Memory: memory.Restarted(), Local: Local{Running: o.Running},
	}}
	m.publish("")
	return m, nil
}

// Run calls Poll after each store notification and at least once per poll interval. It returns nil
// when ctx ends, or [ErrSuperseded] if another process joins with the same member ID. The Host
// continues serving after Run returns.
func (m *Member) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer m.finish(ctx)
	defer cancel()
	hints := m.o.Store.Watch(ctx, TopicHead)
	for {
		began := m.o.Clock()
		until, err := m.Poll(ctx)
		if err != nil {
			return err
		}
		// Pause so that frequent notifications cannot cause a busy loop.
		if !pause(ctx, min(m.o.Clock()-began, maxPace)) {
			return nil
		}
		timer := time.NewTimer(max(until-m.o.Clock(), time.Millisecond))
		select {
		case <-ctx.Done():
			timer.Stop()
			return nil
		case _, ok := <-hints:
			if !ok {
				hints = nil
			}
		case <-timer.C:
		}
		timer.Stop()
	}
}

// Poll reads the row and performs all pending actions. It returns the time of the next poll on the
// member's monotonic clock. Its only error is [ErrSuperseded], which is permanent.
func (m *Member) Poll(ctx context.Context) (time.Duration, error) {
	for range maxActs {
		m.look(ctx)
		a := Step(m.sit)
		if a.Act == ActWait {
			m.publish(a.Reason)
			if m.Idle() {
				return max(a.Until, m.seen+m.o.IdlePoll), nil
			}
			return a.Until, nil
		}
		if a.Act == ActStop {
			m.discard()
			m.publish(a.Reason)
			return 0, fmt.Errorf("%w: %s", ErrSuperseded, m.o.ID)
		}
		m.active = m.sit.Clock
		m.publish("to " + string(a.Act))
		r := m.do(ctx, a)
		m.sit.Clock = m.o.Clock()
		m.sit = m.sit.After(a, r)
		m.log(ctx, a, r)
		if r.Err != nil && a.writes() {
			break
		}
		if ctx.Err() != nil {
			break
		}
	}
	m.publish("")
	return m.o.Clock() + m.o.Timing.Poll, nil
}

// writes reports whether a writes to the store. A failed write ends the current poll.
func (a Action) writes() bool {
	switch a.Act {
	case ActJoin, ActAck, ActNack, ActConverge, ActWithdraw, ActRevert:
		return true
	}
	return false
}

// look reads the row and checks the health of a running trial. During a local revert it waits only
// maxGlance for the store, and a later call picks up the response.
func (m *Member) look(ctx context.Context) {
	var v View
	var err error
	if m.sit.Leaving() {
		l := m.lookAside(ctx)
		ended := l.wait(ctx, maxGlance)
		if m.sit.Clock = m.o.Clock(); !ended {
			return
		}
		v, err, m.looking = l.view, l.err, nil
	} else {
		call, cancel := context.WithTimeout(ctx, m.o.Timing.CallTimeout)
		v, err = m.o.Store.Look(call, m.o.ID)
		cancel()
		m.sit.Clock, m.looking = m.o.Clock(), nil // an in-flight read would be stale
	}
	if err != nil || v.Revision != m.last.Revision || v.open() != nil {
		m.active = m.sit.Clock
	}
	if err != nil {
		m.sit = m.sit.Missed()
		m.o.Logger.DebugContext(ctx, "could not read the rollout store", "error", err)
	} else {
		m.sit = m.sit.Observe(v, m.sit.Clock)
		m.last, m.seen = v, m.sit.Clock
	}
	if m.sit.ChecksHealth() {
		m.sit.Local.Health = m.judge(ctx)
		m.sit.Clock = m.o.Clock()
	}
}

// do performs one action.
func (m *Member) do(ctx context.Context, a Action) (r Result) {
	switch a.Act {
	case ActBuild:
		return m.build(ctx, a)
	case ActDiscard:
		m.discard()
		return r
	case ActRemember:
		return m.remember(ctx, a.Memory)
	case ActSwap:
		call, cancel := context.WithTimeout(ctx, m.o.Timing.SwapTimeout)
		defer cancel()
		r.Err = m.prepared.Swap(call)
		m.prepared, m.judging = nil, nil // a pending health check concerns the old artefact
		return r
	}
	call, cancel := context.WithTimeout(ctx, m.o.Timing.CallTimeout)
	defer cancel()
	s, id, boot := m.o.Store, m.o.ID, m.o.Boot
	switch a.Act {
	case ActJoin:
		var reg Registration
		reg, r.Err = s.Join(call, id, boot, a.Incarnation)
		r.Incarnation = reg.Incarnation
	case ActAck:
		r.Err = s.Ack(call, a.Ref, id, boot, a.BuildDigest)
	case ActNack:
		r.Err = s.Nack(call, a.Ref, id, boot, a.Reason)
	case ActConverge:
		r.Err = s.Converge(call, a.Ref, id, boot, a.Reason)
	case ActWithdraw:
		r.Err = s.Withdraw(call, a.Ref, id, boot, a.Reason)
	case ActRevert:
		r.Err = s.Revert(call, a.Ref, ByDeadman(id, boot), a.Reason)
	}
	return r
}

// remember saves memory. If that fails, it reloads the state to learn whether the write took
// effect.
func (m *Member) remember(ctx context.Context, memory Memory) (r Result) {
	r.Err = m.disk(ctx, m.o.Timing.DiskTimeout, func(ctx context.Context) error { return m.o.Slots.Save(ctx, memory) })
	if r.Err == nil {
		return r
	}
	var found Memory
	err := m.disk(ctx, m.o.Timing.DiskTimeout, func(ctx context.Context) (err error) {
		found, err = m.o.Slots.Load(ctx)
		return err
	})
	switch {
	case err != nil:
		r.OnDisk = UnknownOnDisk
	case found.equal(memory):
		r.OnDisk = FoundOnDisk
	}
	return r
}

// build fetches, verifies, classifies and prepares an artefact. It also stores the artefact
// locally, so that a later commit or revert needs no download.
func (m *Member) build(ctx context.Context, a Action) (r Result) {
	m.discard()
	whole := ctx
	if a.Candidate {
		voting, stop := m.whileVoting(ctx, a.Ref)
		defer stop()
		ctx = voting
	} else {
		limited, cancel := context.WithTimeout(ctx, m.o.Timing.BuildTimeout)
		defer cancel()
		ctx = limited
	}
	defer func() {
		if r.Err != nil && ctx.Err() != nil && whole.Err() == nil {
			r.Unavailable = true // timed out, or voting has ended
		}
	}()
	artefact, own, err := m.fetch(ctx, a.Pointer.Digest)
	if err != nil {
		_, wrong := errors.AsType[wrongBytes](err)
		return Result{Err: err, Unavailable: !wrong}
	}
	if a.Candidate {
		c, err := m.host.Classify(ctx, m.sit.Local.Running, artefact)
		if err != nil {
			return Result{Err: fmt.Errorf("classify: %w", err)}
		}
		if c.Refused {
			return Result{Err: fmt.Errorf("%s: %s", c.Name, c.Reason)}
		}
	}
	p, err := m.host.Prepare(ctx, a.Pointer, artefact)
	if err != nil {
		return Result{Err: err}
	}
	if problem := buildDigestProblem(p.BuildDigest()); problem != "" {
		p.Discard()
		return Result{Err: errors.New(problem)}
	}
	keep := func(ctx context.Context) error { return m.o.Slots.Keep(ctx, a.Pointer.Digest, artefact) }
	if own && !a.Candidate {
		keep = nil // already stored; a revert must not wait for the disk
	}
	if err := m.disk(ctx, m.o.Timing.BuildTimeout, keep); err != nil {
		p.Discard()
		return Result{Err: fmt.Errorf("store artefact locally: %w", err)}
	}
	m.prepared = p
	return Result{BuildDigest: p.BuildDigest()}
}

// wrongBytes reports that an artefact failed digest verification. Fetching it again will not help.
type wrongBytes struct{ error }

// fetch reads an artefact from local storage, or from the store if the local copy is missing or
// corrupt. own reports whether it used the local copy.
func (m *Member) fetch(ctx context.Context, d Digest) (artefact []byte, own bool, err error) {
	artefact, err = m.o.Slots.Bytes(ctx, d)
	if err == nil {
		err = m.check(d, artefact)
	}
	if err == nil {
		return artefact, true, nil
	}
	if !errors.Is(err, ErrNoArtefact) {
		m.o.Logger.WarnContext(ctx, "cannot use the local artefact; fetching it again", "digest", d, "error", err)
	}
	call, cancel := context.WithTimeout(ctx, m.o.Timing.FetchTimeout)
	defer cancel()
	artefact, err = m.o.Artefacts.Get(call, d)
	if err != nil {
		return nil, false, fmt.Errorf("fetch %s: %w", d, err)
	}
	return artefact, false, m.check(d, artefact)
}

// check verifies that artefact has digest d.
func (m *Member) check(d Digest, artefact []byte) error {
	got, err := m.host.Digest(artefact)
	if err != nil {
		return wrongBytes{fmt.Errorf("digest: %w", err)}
	}
	if got != d {
		return wrongBytes{fmt.Errorf("artefact has digest %s, expected %s", got, d)}
	}
	return nil
}

func (m *Member) discard() {
	if m.prepared != nil {
		m.prepared.Discard()
		m.prepared = nil
	}
	m.sit.Local.Built = nil
}

func (m *Member) log(ctx context.Context, a Action, r Result) {
	level := slog.LevelInfo
	if a.Act == ActConverge {
		level = slog.LevelDebug
	}
	if r.Err != nil {
		level = slog.LevelWarn
	}
	args := []any{"act", a.Act, "generation", max(a.Ref.Generation, a.Pointer.Generation)}
	if a.Reason != "" {
		args = append(args, "reason", a.Reason)
	}
	if r.Err != nil {
		args = append(args, "error", r.Err)
	}
	m.o.Logger.Log(ctx, level, "rollout", args...)
}
