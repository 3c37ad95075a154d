package node

import (
	"context"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// outcome is the result of one poll.
type outcome int

const (
	outcomeCurrent   outcome = iota // already up to date
	outcomeInstalled                // installed a new activation
	outcomeSkipped                  // the offer was refused earlier
	outcomeRejected                 // refused the offer
	outcomeUnstored                 // could not write the offer to disk
	outcomeFailed                   // the request failed
	outcomeNudged                   // interrupted; poll again immediately
)

// A deferral is the back-off after an offer that could not be stored. The node spends it in a long poll
// for any other offer, because it can serve an undo without its disk.
type deferral struct {
	fingerprint string
	until       time.Time // zero unless the next poll is that long poll
}

// deferralPause limits the rate of attempts when each poll brings another offer.
const deferralPause = 250 * time.Millisecond

// errNudged is the cancellation cause of a long poll interrupted by nudge.
var errNudged = errors.New("poll interrupted by a local state change")

// Run polls the control plane until ctx is done, then returns nil. Failed polls are retried. Before it
// returns, it tells the control plane that the node is stopping.
func (a *Agent) Run(ctx context.Context) error {
	if a.cfg.Build != nil {
		a.Report()
	}
	failures := 0
	for ctx.Err() == nil {
		begun := a.cfg.Now()
		a.sendAck(ctx)
		var pause time.Duration
		result := a.poll(ctx)
		deferredUntil := a.deferred.until
		a.deferred.until = time.Time{}
		switch result {
		case outcomeInstalled:
			failures = 0
		case outcomeCurrent, outcomeSkipped:
			if result == outcomeSkipped && !deferredUntil.IsZero() {
				pause = max(0, deferredUntil.Sub(a.cfg.Now())) // a busy control plane does not wait
				break
			}
			failures = 0
			// Pause only for the rest of the interval, so that polls that return early cannot flood
			// the control plane.
			pause = max(0, a.cfg.Interval-a.cfg.Now().Sub(begun))
		case outcomeUnstored:
			failures++
			a.deferred.until = a.cfg.Now().Add(min(a.backoff(failures), a.cfg.Wait))
			pause = deferralPause
		case outcomeRejected, outcomeFailed:
			failures++
			pause = a.backoff(failures)
		case outcomeNudged:
		}
		if a.followPurges(ctx) {
			pause = min(pause, max(0, purgePause-a.cfg.Now().Sub(begun)))
		}
		a.tellStale(failures)
		a.renewHold(ctx)
		a.retryWrites()
		a.sendBack(ctx)
		a.sendAck(ctx) // before the pause
		if pause == 0 {
			continue
		}
		timer := time.NewTimer(pause)
		select {
		case <-ctx.Done():
		case <-a.wake:
		case <-timer.C:
		}
		timer.Stop()
	}
	a.announceStop(ctx)
	return nil
}

// stopAckTimeout limits how long an unreachable control plane delays a stop.
const stopAckTimeout = time.Second

// announceStop sends a last acknowledgement, so that publishers do not wait for this node's replay.
func (a *Agent) announceStop(ctx context.Context) {
	a.work.Lock()
	// Only a control plane that has announced a format asks nodes to replay.
	mayBeAwaited := a.cfg.Build != nil && a.ackFormat != 0
	if mayBeAwaited {
		a.reportAgain()
	}
	a.work.Unlock()
	if !mayBeAwaited {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopAckTimeout)
	defer cancel()
	if err := a.deliverAck(ctx, true); err != nil {
		a.log.Info("could not tell the control plane that this node is stopping", "error", err)
	}
}

// tellStale updates the status and queues an acknowledgement if the node became stale or fresh.
func (a *Agent) tellStale(failures int) {
	a.work.Lock()
	defer a.work.Unlock()
	stale := a.fresh.stale(a.cfg.Now())
	a.update(func(s *Status) { s.Failures, s.Stale = failures, stale })
	if stale != a.toldStale {
		a.reportAgain()
	}
}

// nudge interrupts the current pause or long poll so that the agent reports and polls immediately.
// a.work must be held.
func (a *Agent) nudge() {
	signal(a.wake)
	if a.interrupt != nil {
		a.interrupt(errNudged)
	}
}

// backoff returns a retry delay that doubles from the poll interval up to one minute. Jitter
// removes up to half of it so that nodes do not retry together.
func (a *Agent) backoff(failures int) time.Duration {
	d := wait.Backoff(a.cfg.Interval, failures-1, nodeproto.MaxBackoff)
	return d - time.Duration(a.cfg.Jitter()*float64(d)/2)
}

// question returns the next poll request, its context and the snapshot currently served.
func (a *Agent) question(ctx context.Context) (nodeproto.Poll, context.Context, *installed) {
	a.work.Lock()
	defer a.work.Unlock()
	ask := nodeproto.Poll{TrustedKeys: a.cfg.Keys.IDs(), Rejected: a.rejected, Held: a.heldPayload(), Trial: a.trialID()}
	if a.served != nil {
		act := a.served.Activation()
		ask.Have, ask.Generation, ask.Epoch = act.Version, act.Generation, act.Epoch
		ask.ContentHash = act.ContentHash
		if !a.whole {
			ask.Dictionary = a.served.dictionary
		}
	}
	if a.cfg.Build != nil {
		ask.AckFormat = max(a.ackFormat, nodeproto.AckFormatBasic)
	}
	ask.Nonce = a.fresh.nonce(a)
	select {
	case <-a.wake: // this poll satisfies any pending wake-up
	default:
	}
	// A new acknowledgement must not wait for a long poll. A failed one is repeated at the interval.
	switch a.pending {
	case nil:
		ask.Wait = a.cfg.Wait
	case a.undelivered:
		ask.Wait = min(a.cfg.Wait, a.cfg.Interval)
	}
	if ask.Wait > 0 {
		ctx, a.interrupt = context.WithCancelCause(ctx)
	}
	if left := a.deferred.until.Sub(a.cfg.Now()); left > 0 {
		ask.Rejected = a.deferred.fingerprint
		ask.Wait = min(ask.Wait, left.Truncate(time.Second)+time.Second)
	}
	a.askPurges(&ask)
	return ask, ctx, a.served
}

// answered releases the poll's context and reports whether nudge interrupted the poll.
func (a *Agent) answered(asked context.Context) bool {
	nudged := errors.Is(context.Cause(asked), errNudged)
	if a.interrupt != nil {
		a.interrupt(nil)
		a.interrupt = nil
	}
	return nudged
}

func (a *Agent) poll(ctx context.Context) outcome {
	ask, asked, served := a.question(ctx)
	answer, err := a.cfg.Source.Poll(asked, ask)
	a.work.Lock()
	defer a.work.Unlock()
	nudged := a.answered(asked)
	if ctx.Err() != nil {
		return outcomeFailed
	}
	if err != nil && nudged {
		return outcomeNudged
	}
	ahead := errors.Is(err, nodeproto.ErrAhead)
	if a.served != served && (err == nil || ahead) {
		// A rollout changed the served snapshot during the poll, so the response is out of date.
		return outcomeNudged
	}
	a.update(func(s *Status) { s.Ahead = ahead })
	a.missed = ahead || errors.Is(err, archive.ErrDamaged)
	if ahead {
		a.log.Error("the control plane is behind this node (was its database restored?); still serving the current configuration", "error", err)
		a.reportAgain() // the ack carries the signed activation as proof
		return outcomeFailed
	}
	if errors.Is(err, nodeproto.ErrRecoveryPending) {
		a.log.Warn("no configuration yet", "error", err)
		return outcomeCurrent // a back-off would prolong the outage after the recovery
	}
	if err != nil {
		a.log.Warn("poll failed; still serving the current configuration", "error", err)
		var r *seal.Refusal
		if errors.As(err, &r) {
			a.report(refusal(err, 0))
			return outcomeRejected
		}
		return outcomeFailed
	}
	a.update(func(s *Status) { s.LastPoll = a.cfg.Now() })
	a.purges.end = answer.Purges
	if answer.AckFormat > a.ackFormat {
		// A control plane with a lower format may have dropped fields of the last acknowledgement.
		a.reportAgain()
		signal(a.wake)
		signal(a.news) // this one may expect heartbeats
	}
	a.ackFormat = answer.AckFormat
	if answer.Recheck {
		a.reportAgain()
		signal(a.news)
		signal(a.wake)
	}
	a.fresh.hear(a, ask.Nonce, answer.Freshness, answer.Artefact != nil)
	if answer.Skipped {
		return outcomeSkipped
	}
	if answer.Artefact == nil {
		return outcomeCurrent
	}
	if answer.Coding != nil {
		if ask.Dictionary == (seal.DictionaryID{}) {
			a.log.Warn("poll failed; still serving the current configuration", "error", "the control plane sent a "+
				"delta, but this node requested the full snapshot")
			return outcomeFailed
		}
		if err := a.decode(&answer, ask.Dictionary); err != nil {
			a.log.Warn("could not apply a delta; requesting the full payload", "error", err)
			a.whole = true
			a.update(func(s *Status) { s.CodingFailures++ })
			return outcomeNudged
		}
	}
	return a.take(ctx, offer{art: answer.Artefact, held: answer.Held})
}

// take installs an offer from an ordinary poll and queues an acknowledgement of the result.
func (a *Agent) take(ctx context.Context, o offer) outcome {
	err := a.install(ctx, o)
	switch {
	case err == nil:
		a.rejected = ""
		a.report(nil)
		return outcomeInstalled
	case errors.Is(err, errNothingToDo):
		return outcomeCurrent
	case ctx.Err() != nil:
		return outcomeFailed
	}
	why := refusal(err, o.art.Version)
	message := "configuration refused; still serving the previous one"
	if a.served == nil {
		message = "configuration refused; this node has no other, and serves nothing"
	}
	a.log.Error(message, "code", why.Code, "error", why.Message, "version", why.Version)
	a.report(why)
	a.missed = why.Code == seal.CodeEquivocation
	var disk *diskError
	if errors.As(err, &disk) {
		return a.deferOffer(o)
	}
	a.reject(o, err)
	return outcomeRejected
}

// deferOffer prepares a deferral, unless the source cannot wait for another offer.
func (a *Agent) deferOffer(o offer) outcome {
	fingerprint := nodeproto.Fingerprint(o.art)
	repeated := !a.deferred.until.IsZero() && a.deferred.fingerprint == fingerprint
	if a.cfg.Wait == 0 || repeated {
		return outcomeFailed
	}
	a.deferred.fingerprint = fingerprint
	return outcomeUnstored
}

// report queues an acknowledgement, replacing any unsent one.
func (a *Agent) report(why *nodeproto.AckError) {
	if why == nil {
		why = a.standingError()
	}
	ack := &nodeproto.Ack{
		Boot: a.boot, TrustedKeys: a.cfg.Keys.IDs(), Error: why,
		Build: a.cfg.Build, FailedHosts: nodeproto.LimitFailedHosts(a.failedHosts),
	}
	if a.served != nil {
		act := a.served.Activation()
		ack.Version, ack.Generation, ack.Epoch, ack.ContentHash = act.Version, act.Generation, act.Epoch, act.ContentHash
		ack.Activation = a.served.proof
	}
	a.pending = ack
	if why != nil {
		a.update(func(s *Status) { s.LastError = why })
	}
}

// Report makes the agent send an acknowledgement soon. Call it when reported data such as pool
// health changes.
func (a *Agent) Report() {
	a.work.Lock()
	defer a.work.Unlock()
	if a.pending != nil {
		a.pending = new(*a.pending) // it may be in flight with older data
	}
	a.reportAgain()
	a.nudge()
}

// reportAgain queues an acknowledgement of the current state and last error, unless one is pending.
func (a *Agent) reportAgain() {
	if a.pending == nil {
		a.report(a.Status().LastError)
	}
}

func (a *Agent) sendAck(ctx context.Context) {
	if err := a.deliverAck(ctx, false); err != nil {
		a.log.Warn("could not send acknowledgement to the control plane; will retry", "error", err)
	}
}

// deliverAck sends the pending acknowledgement, if any.
func (a *Agent) deliverAck(ctx context.Context, stopping bool) error {
	a.work.Lock()
	defer a.work.Unlock()
	pending := a.pending
	if pending == nil {
		return nil
	}
	ack := *pending
	a.acks++
	ack.Sequence = a.acks
	ack.Freshness = a.fresh.word(a.cfg.Now())
	ack.Purged = a.purged()
	ack.Stopping = stopping
	a.describeHold(&ack)
	a.work.Unlock()
	if a.cfg.Pools != nil {
		ack.Pools = a.cfg.Pools()
	}
	err := a.cfg.Source.Ack(ctx, ack)
	a.work.Lock()
	if err != nil {
		a.undelivered = pending
		return err
	}
	if a.pending == pending {
		a.pending = nil
	}
	a.toldStale = ack.Freshness == "stale"
	return nil
}
