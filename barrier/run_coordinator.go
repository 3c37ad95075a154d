package barrier

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// CoordinatorOptions configures a Coordinator.
//
// A newly elected coordinator waits for one Lease before it decides anything, so that its
// predecessor's requests can arrive. The first rollout after a start therefore takes up to 10 seconds
// longer by default. After a crash it takes about 20, because the predecessor's lease must first expire.
// A shorter Lease reduces the delay but tolerates shorter pauses.
type CoordinatorOptions struct {
	Store  Decider
	Leases Leases

	// Stages is required if rollouts have stages. Without it, the coordinator aborts a rollout from
	// [InStages] before any member runs it.
	Stages StageStore
	Review Reviewer // optional; called at least every 250ms while a rollout is open
	// Shared is optional. It returns a channel that is closed once another process may be using the
	// store, or a notification may be lost. Until then, Run neither polls nor renews the lease between
	// rollouts. To the protocol that is a pause: Look renews the lease before it reads the row.
	Shared func() <-chan struct{}

	Holder      string        // display name; a random suffix is added
	Lease       time.Duration // lease duration, from MinLease to MaxLease; default 10s
	Poll        time.Duration // poll interval, capped at a third of Lease; default 1s
	CallTimeout time.Duration // timeout for each store call; default 2s
	Logger      *slog.Logger  // defaults to slog.Default

	Clock func() time.Duration // monotonic clock; defaults to the system's
}

// reviewPoll is the longest interval between reviews of an open rollout.
const reviewPoll = 250 * time.Millisecond

// Coordinator commits, aborts, confirms and reverts rollouts. Any number may run, but only the
// lease holder decides. All rollout state is in the store, so another coordinator can continue
// after a failure.
type Coordinator struct {
	o       CoordinatorOptions
	lease   *Lease
	unsure  bool          // the last Acquire failed, but the store may have granted the lease
	claimed time.Duration // when this term's claim was first read from the store
	claim   Token         // the token of that claim
	idle    bool          // the last Look held the lease, and found no open rollout
}

// NewCoordinator returns a Coordinator. Call Run or Look to start it.
func NewCoordinator(o CoordinatorOptions) *Coordinator {
	o.Holder = cmp.Or(o.Holder, "coordinator") + "-" + rand.Text()
	o.Lease = min(max(cmp.Or(o.Lease, 10*time.Second), MinLease), MaxLease)
	o.Poll = min(cmp.Or(o.Poll, time.Second), o.Lease/3)
	o.CallTimeout = cmp.Or(o.CallTimeout, 2*time.Second)
	if o.Clock == nil {
		start := time.Now()
		o.Clock = func() time.Duration { return time.Since(start) }
	}
	o.Logger = cmp.Or(o.Logger, slog.Default()).With("coordinator", o.Holder)
	return &Coordinator{o: o}
}

// Run calls Look at least once per poll interval, and after each store notification while it holds
// the lease. When ctx ends, it releases the lease and returns. However many notifications arrive,
// it rests for as long as each Look took, up to the length of a lease. CoordinatorOptions.Shared
// can suspend the polls.
func (c *Coordinator) Run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer c.release(ctx)
	head, votes := c.o.Store.Watch(ctx, TopicHead), c.o.Store.Watch(ctx, TopicVotes)
	for ctx.Err() == nil {
		began := c.o.Clock()
		again, err := c.Look(ctx)
		if err != nil && ctx.Err() == nil {
			c.o.Logger.WarnContext(ctx, "coordinator could not advance the rollout; will retry", "error", err)
		}
		took := c.o.Clock() - began
		// took includes any time for which the process was suspended.
		if !pause(ctx, min(took, c.o.Lease)) {
			return
		}
		wait := max(min(again, c.o.Poll)-took, time.Millisecond)
		if c.lease == nil {
			// Notifications do not concern the lease. If standbys followed them, each vote would
			// cause one Acquire in every process.
			pause(ctx, wait)
			continue
		}
		timer := time.NewTimer(wait)
		shared := c.restUntil()
		if shared != nil {
			timer.Stop()
		}
		select {
		case <-ctx.Done():
		case <-shared:
		case _, ok := <-head:
			if !ok {
				head = nil
			}
		case _, ok := <-votes:
			if !ok {
				votes = nil
			}
		case <-timer.C:
		}
		timer.Stop()
	}
}

// restUntil returns the channel that replaces the next poll, or nil if that is needed.
func (c *Coordinator) restUntil() <-chan struct{} {
	if !c.idle || c.o.Shared == nil {
		return nil
	}
	shared := c.o.Shared()
	select {
	case <-shared:
		return nil
	default:
		return shared
	}
}

// pause waits for d. It returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}

// Look acquires or renews the lease, then reads the row and performs decisions until [Decide]
// returns Wait. It returns the longest time to wait before the next call. After an error a write
// may or may not have taken effect; the next call reads the row again.
func (c *Coordinator) Look(ctx context.Context) (time.Duration, error) {
	c.idle = false
	for range maxActs {
		if held, err := c.hold(ctx); !held || err != nil {
			return c.o.Poll, err
		}
		call, cancel := context.WithTimeout(ctx, c.o.CallTimeout)
		row, err := c.o.Store.Current(call)
		cancel()
		if err != nil {
			return c.o.Poll, fmt.Errorf("read rollout state: %w", err)
		}
		if row.Claim == c.lease.Token && c.claim != row.Claim {
			c.claim, c.claimed = row.Claim, c.o.Clock() // the Claim response may have been lost
		}
		d := c.decide(ctx, row)
		if d.Verb == Wait {
			c.idle = row.open() == nil
			c.o.Logger.DebugContext(ctx, "coordinator is waiting", "verb", d.Verb, "reason", d.Reason)
			if due := row.Now.Add(reviewPoll); c.o.Review != nil && row.open() != nil && (d.Again.IsZero() || due.Before(d.Again)) {
				d.Again = due
			}
			if d.Again.IsZero() {
				return c.o.Poll, nil
			}
			// Wake slightly late, because a deadline has not yet passed at its exact time.
			return max(d.Again.Sub(row.Now), 0) + time.Millisecond, nil
		}
		if err := c.do(ctx, d, row); err != nil {
			return c.o.Poll, err
		}
		if d.Verb == StepDown {
			return c.o.Poll, nil
		}
	}
	return c.o.Poll, nil // reached only if the store is inconsistent
}

// decide returns the next action, allowing for stages and the application's review. If either
// cannot be read, the rollout can still fail but cannot advance.
func (c *Coordinator) decide(ctx context.Context, row Row) Decision {
	ctx, cancel := context.WithTimeout(ctx, c.o.CallTimeout)
	defer cancel()
	term := Term{Token: c.lease.Token, Held: c.held(), Lease: c.o.Lease}
	stages, err := trialStages(ctx, c.o.Stages, row.Head)
	if err != nil {
		// Any member may still be waiting for its stage, and then its restart must not fail the trial.
		allWaiting := Stages{Members: [][]MemberID{row.Roster.Members}}
		row, _ = allWaiting.excuseRestarts(row)
	}
	d := stages.Decide(row, term)
	if row.open() == nil || d.Verb == Claim || d.Verb == StepDown || term.Held < term.Lease {
		return d
	}
	// A StageStore is read only during a trial, so a wrong one cannot be detected earlier.
	wrongStore := err == nil && row.Rollout.OnTrial() && len(stages.Members) == 0
	if row.PendingStages > 0 && (c.o.Stages == nil || wrongStore) {
		return c.refuseStages(*row.Rollout)
	}
	var review Review
	if err == nil && c.o.Review != nil {
		review, err = c.o.Review(ctx, row, stages, d.Verb)
	}
	if err != nil {
		c.o.Logger.WarnContext(ctx, "could not review the rollout", "error", err)
		review = Review{Hold: "could not review the rollout: " + err.Error()}
	}
	return review.Amend(d, row, stages)
}

// refuseStages ends a rollout whose stages this coordinator cannot start. Otherwise the later stages
// would wait for the whole window, and their members would be blamed.
func (c *Coordinator) refuseStages(ro Rollout) Decision {
	d := Decision{Verb: Abort, Ref: ro.Ref, Cause: ReasonOther}
	if ro.OnTrial() {
		d.Verb = Revert
	}
	d.Reason = fmt.Sprintf("the rollout has stages, but %s cannot start them: "+
		"set CoordinatorOptions.Stages to the store that holds them", c.o.Holder)
	return d
}

// held returns the time since this term's claim, or 0 before the claim.
func (c *Coordinator) held() time.Duration {
	if c.claim != c.lease.Token {
		return 0
	}
	return c.o.Clock() - c.claimed
}

// hold acquires or renews the lease and reports whether it is held. A coordinator that was paused
// thus detects a lost lease before reading the row.
func (c *Coordinator) hold(ctx context.Context) (bool, error) {
	call, cancel := context.WithTimeout(ctx, c.o.CallTimeout)
	defer cancel()
	if c.lease != nil {
		err := c.o.Leases.Renew(call, *c.lease)
		if err == nil {
			return true, nil
		}
		if !errors.Is(err, ErrLost) {
			return false, fmt.Errorf("renew the lease: %w", err)
		}
		c.o.Logger.InfoContext(ctx, "coordinator lease lost", "token", c.lease.Token)
		c.lease = nil
	}
	l, err := c.o.Leases.Acquire(call, c.o.Holder, c.o.Lease)
	if errors.Is(err, ErrHeld) {
		c.unsure = false
		return false, nil
	}
	if c.unsure = err != nil; c.unsure {
		return false, fmt.Errorf("acquire the lease: %w", err)
	}
	// A restored store may reissue a token, so forget the previous term's claim.
	c.lease, c.claim = &l, 0
	c.o.Logger.InfoContext(ctx, "coordinator lease acquired", "token", l.Token)
	return true, nil
}

func (c *Coordinator) do(ctx context.Context, d Decision, row Row) error {
	call, cancel := context.WithTimeout(ctx, c.o.CallTimeout)
	defer cancel()
	var (
		err error
		t   = c.lease.Token
	)
	switch d.Verb {
	case StepDown:
		// After a store restore, the claim can exceed this lease's token. Holding the lease would
		// then block all decisions. Release it so that the next lease gets a higher token.
		c.o.Logger.InfoContext(ctx, "coordinator stepping down", "reason", d.Reason)
		c.release(ctx)
		return nil
	case Claim:
		err = c.o.Store.Claim(call, t)
	case Commit:
		err = c.o.Store.Commit(call, d.Ref, t)
	case Abort:
		err = c.o.Store.Abort(call, d.Ref, ByClaim(t).WithCause(d.Cause), d.Reason)
	case StartStage:
		err = c.o.Stages.StartStage(call, d.Ref, t, d.Stage)
	case Confirm:
		err = c.o.Store.Confirm(call, d.Ref, t)
	case Revert:
		err = c.o.Store.Revert(call, d.Ref, ByClaim(t).WithCause(d.Cause), d.Reason)
	}
	if err != nil {
		return fmt.Errorf("%s %v: %w", d.Verb, d.Ref, err)
	}
	if d.Verb != Claim {
		c.o.Logger.InfoContext(ctx, "rollout", "verb", d.Verb, "generation", d.Ref.Generation, "members", len(row.Seats), "reason", d.Reason)
	}
	return nil
}

// release frees the lease so that a successor need not wait for it to expire.
func (c *Coordinator) release(ctx context.Context) {
	call, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.o.CallTimeout)
	defer cancel()
	if c.unsure {
		// Releasing needs the token, which only another Acquire can return.
		if l, err := c.o.Leases.Acquire(call, c.o.Holder, c.o.Lease); err == nil {
			c.lease, c.unsure = &l, false
		}
	}
	if c.lease == nil {
		return
	}
	if err := c.o.Leases.Release(call, *c.lease); err != nil {
		c.o.Logger.WarnContext(ctx, "could not release the coordinator lease; it will expire", "error", err)
	}
	c.lease = nil
}
