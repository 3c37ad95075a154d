package barrier

import (
	"cmp"
	"fmt"
	"time"
)

// guessAfter is how many store calls must fail before a member reverts an overdue trial locally. A
// single lost response does not indicate a partition.
const guessAfter = 2

// withdrawnPolls is how many poll intervals a member gives the coordinator to act on its
// withdrawal, before it reverts locally.
const withdrawnPolls = 2

// unhealthy is the reason for a failed health check that gives no detail.
const unhealthy = "this member is no longer healthy"

// Step returns a member's next action. It is a pure function of s. The caller performs the action,
// records the result with [Situation.After], reads the row and calls Step again. [Member]
// implements this loop.
func Step(s Situation) Action {
	if s.Local.Superseded {
		return s.superseded()
	}
	if s.View == nil {
		return s.alone()
	}
	if s.View.Registration.Boot != s.Boot {
		if a, ok := s.startUnjoined(); ok {
			return a
		}
		return Action{Act: ActJoin, Incarnation: s.View.Registration.Incarnation}
	}
	for _, part := range []func(Situation) (Action, bool){
		Situation.endTrial, Situation.follow, Situation.beginTrial, Situation.vote, Situation.tidy,
	} {
		if a, ok := part(s); ok {
			return a
		}
	}
	return s.wait("nothing to do")
}

// wait returns an action that waits for the next poll, retry or deadman timeout, whichever is
// first.
func (s Situation) wait(reason string) Action {
	until := s.Clock + s.Timing.Poll
	if f := s.Local.Failure; f.Again > s.Clock {
		until = min(until, f.Again)
	}
	if r := s.Local.Revert; s.running() && r > s.Clock {
		until = min(until, r)
	}
	return Action{Act: ActWait, Reason: reason, Until: until}
}

// running reports whether the Host is running the saved trial.
func (s Situation) running() bool {
	t := s.Memory.Trial
	return t != nil && t.TakenBack == "" && s.Local.Running == t.Pointer
}

// Leaving reports whether the member is reverting a trial because the store is unreachable. These
// actions do not need the store, so the caller should wait only briefly for a read between them.
// Otherwise each could be delayed by a full call timeout. A response that does arrive must still be
// observed before the next action.
func (s Situation) Leaving() bool {
	t := s.Memory.Trial
	return s.View == nil && t != nil && (t.TakenBack == ByGuess || t.TakenBack == ByFailure) && s.Local.Running == t.Pointer
}

// ChecksHealth reports whether the caller must update Local.Health before the next [Step]. Without
// the store, a check matters only until the member has first reported healthy.
func (s Situation) ChecksHealth() bool {
	return s.running() && (s.View != nil || !s.Local.SentEvidence)
}

// giveUp returns the action that reverts a trial which can never be confirmed.
func (s Situation) giveUp(reason string) Action {
	a := s.takeBack(ByFailure)
	a.Reason = reason
	return a
}

// takeBack returns the action that records a local revert before the swap.
func (s Situation) takeBack(why TakenBack) Action {
	t := *s.Memory.Trial
	t.TakenBack = why
	m := s.Memory
	m.Trial = &t
	return Action{Act: ActRemember, Pointer: m.Confirmed, Memory: m}
}

// run returns the next action towards running p, which Memory refers to or soon will. It returns
// false if p is already running or cannot be started now.
func (s Situation) run(p Pointer) (Action, bool) {
	switch {
	case p.IsZero() || s.Local.Running == p || s.blocked(p):
		return Action{}, false
	case p.Generation < s.Local.Unsure.Generation && s.View == nil:
		return Action{}, false // the disk may hold a newer generation than p
	case p.Generation < s.Local.Unsure.Generation:
		// A failed save may have left a generation newer than p on disk, yet the store requires p,
		// perhaps because it was restored from a backup. Save the member's state again before
		// running p, so that a restart cannot load the newer generation.
		return Action{Act: ActRemember, Pointer: p, Memory: s.Memory}, true
	}
	return s.buildOrSwap(p), true
}

func (s Situation) buildOrSwap(p Pointer) Action {
	if b := s.Local.Built; b.ready(p) {
		return Action{Act: ActSwap, Ref: b.Ref, Pointer: p}
	}
	return Action{Act: ActBuild, Pointer: p}
}

// start returns the next action towards running the saved artefact, if the Host runs nothing. It
// needs no write, so a full disk or a read-only store cannot keep a member from serving.
func (s Situation) start() (Action, bool) {
	if !s.Local.Running.IsZero() || !s.Local.Unsure.IsZero() {
		return Action{}, false
	}
	return s.run(s.Memory.Confirmed)
}

// startUnjoined is like start after a failed Join, but prefers a trial that has been confirmed.
func (s Situation) startUnjoined() (Action, bool) {
	if !s.Local.JoinFailed || !s.Local.Running.IsZero() {
		return Action{}, false
	}
	if t := s.Memory.Trial; t != nil && s.fate(*t) == confirmed {
		a, _ := s.endTrial()
		return a, a.Act != ActWait
	}
	return s.start()
}

// blocked reports whether p is waiting for its retry backoff.
func (s Situation) blocked(p Pointer) bool {
	return s.Local.Failure.Pointer == p && s.Clock < s.Local.Failure.Again
}

// failed returns why p could not be built or swapped to, or "".
func (s Situation) failed(p Pointer) string {
	if f := s.Local.Failure; f.Pointer == p && f.Attempts > 0 {
		return f.Reason
	}
	return ""
}

// superseded returns the next action of a process that has been replaced. It reverts an
// unconfirmed trial and then stops. If the trial may have been confirmed, it keeps running until
// it can apply the committed generation.
func (s Situation) superseded() Action {
	if s.View == nil {
		return s.alone()
	}
	if t := s.Memory.Trial; t != nil {
		switch s.fate(*t) {
		case confirmed:
			if a, ok := s.endTrial(); ok {
				return a
			}
		case overtaken:
			if a, ok := s.follow(); ok {
				return a
			}
			// Memory.Confirmed is older than the trial, so returning to it could undo a confirmation.
			o, known := s.View.outcome(t.Ref)
			if s.Local.Running == t.Pointer && (!known || o.State == Confirmed) {
				return s.wait("cannot apply the committed generation: " + s.Local.Failure.Reason)
			}
		default:
			if t.TakenBack == "" {
				return s.takeBack(BySupplant)
			}
		}
	}
	if a, ok := s.run(s.Memory.Confirmed); ok {
		return a
	}
	if t := s.Memory.Trial; t != nil && s.Local.Running == t.Pointer {
		return s.wait("cannot revert: " + s.Local.Failure.Reason)
	}
	return Action{Act: ActStop, Reason: "another process has joined with this member's ID"}
}

// alone returns the next action while the store is unreachable. The member starts the confirmed
// artefact if necessary, and reverts a trial that has failed or is overdue.
func (s Situation) alone() Action {
	switch l := s.Local; {
	case s.running() && l.TrialFailure != "":
		return s.giveUp(l.TrialFailure)
	case s.running() && l.Health.Failed && !l.SentEvidence:
		// Confirm needs this member's evidence, and it never sends any after a local revert.
		return s.giveUp(cmp.Or(l.Health.Detail, unhealthy))
	}
	overdue := s.Local.Revert > 0 && s.Clock >= s.Local.Revert && s.Local.Misses >= guessAfter
	if t := s.Memory.Trial; t != nil && t.TakenBack == "" && overdue {
		return s.takeBack(ByGuess)
	}
	if !s.running() {
		if a, ok := s.run(s.Memory.Confirmed); ok {
			return a
		}
	}
	return s.wait("the store is unreachable")
}

// fate is the outcome of a trial.
type fate int

const (
	undecided fate = iota
	confirmed
	reverted
	overtaken // a newer generation is committed
)

// fate derives t's outcome from the newest rollout and the committed pointer.
func (s Situation) fate(t Trial) fate {
	if ro := s.View.Rollout; ro != nil && ro.Ref == t.Ref && ro.OnTrial() {
		return undecided
	}
	switch c := s.View.Committed; {
	case c.Generation == t.Pointer.Generation && c.Digest == t.Pointer.Digest:
		return confirmed
	case c.Generation > t.Pointer.Generation:
		return overtaken
	default:
		return reverted
	}
}

// endTrial returns the next action to continue or finish the saved trial, if there is one.
func (s Situation) endTrial() (Action, bool) {
	if s.Memory.Trial == nil {
		return Action{}, false
	}
	t := *s.Memory.Trial
	m := s.Memory
	m.Trial = nil
	switch s.fate(t) {
	case undecided:
		return s.onTrial(t, *s.View.Rollout), true
	case confirmed:
		m.Confirmed = t.Pointer
		if t.TakenBack == ByGuess {
			m.Flaps++
		}
		if s.blocked(t.Pointer) && s.Local.Failure.Unsaved && s.Local.Running != t.Pointer {
			return s.buildOrSwap(t.Pointer), true // the saved trial needs no further write
		}
		if a, ok := s.start(); ok && s.blocked(t.Pointer) {
			return a, true // the trial cannot be started either
		}
		return s.remember(m)
	case reverted:
		// Confirmed is the correct revert target, because vote requires the member to run the
		// committed artefact before a trial.
		if s.Local.Running == t.Pointer {
			if a, ok := s.run(m.Confirmed); ok {
				return a, true
			}
			return s.wait("cannot revert: " + s.Local.Failure.Reason), true
		}
		// Starting and saving share one backoff. If both fail, they take turns.
		if a, ok := s.start(); ok && (s.failed(m.Confirmed) == "" || s.Local.Failure.Attempts%2 == 0) {
			return a, true
		}
		return s.remember(m)
	default:
		return Action{}, false // follow clears the trial
	}
}

// remember returns an action that saves m, or waits for the backoff after a failure.
func (s Situation) remember(m Memory) (Action, bool) {
	if s.blocked(m.Confirmed) {
		return s.wait(s.Local.Failure.Reason), true
	}
	return Action{Act: ActRemember, Pointer: m.Confirmed, Memory: m}, true
}

// onTrial returns the next action during a confirm window.
func (s Situation) onTrial(t Trial, ro Rollout) Action {
	overdue := s.View.Now.After(ro.RevertDue())
	if t.TakenBack != "" {
		if a, ok := s.run(s.Memory.Confirmed); ok {
			return a
		}
		if b := s.View.Ballot; t.TakenBack == ByFailure && b.Boot == s.Boot && b.Withdrawn == "" {
			// Do this even if the trial is overdue, so that it is not taken for a mere timeout.
			return s.withdraw(ro, s.Local.TrialFailure)
		}
		if overdue {
			return s.revert(ro, fmt.Sprintf("not confirmed in time; this member had already reverted the "+
				"change locally (cause: %s)", t.TakenBack))
		}
		if t.TakenBack == ByGuess {
			return s.withdraw(ro, "reverted the trial locally while the store was unreachable")
		}
		return s.wait("reverted the trial locally: " + string(t.TakenBack))
	}
	if overdue {
		if s.Local.RevertFails >= guessAfter {
			return s.takeBack(ByGuess)
		}
		return s.revert(ro, "not confirmed in time")
	}
	if s.Local.Running != t.Pointer {
		return s.swapTo(t.Pointer, ro)
	}
	b := s.View.Ballot
	age := s.View.Now.Sub(b.RenewedAt) // negative if the store's clock moved backwards
	renewIn := ro.EvidenceTTL/3 - age
	if !b.Soaked(ro.Soak) {
		// Confirm needs a renewal from the end of the soak or later.
		renewIn = min(renewIn, b.ConvergedSince.Add(ro.Soak).Sub(s.View.Now))
	}
	switch h := s.Local.Health; {
	case s.Local.TrialFailure != "" && (b.Withdrawn == "" || s.View.Now.Sub(b.WithdrawnAt) > withdrawnPolls*s.Timing.Poll):
		return s.giveUp(s.Local.TrialFailure) // the store rejects writes, or no coordinator is deciding
	case b.Withdrawn != "":
		return s.wait("withdrawn: " + b.Withdrawn)
	case s.Local.Relapse != "":
		return s.withdraw(ro, s.Local.Relapse)
	case h.Failed, !h.Converged && (s.Local.SentEvidence || !b.ConvergedSince.IsZero()):
		return s.withdraw(ro, h.Detail)
	case !h.Converged && ro.ConfirmDeadline.Sub(s.View.Now) < ro.Soak:
		// Confirmation is now impossible. Report why, so that the other members need not wait for
		// the deadline.
		return s.withdraw(ro, fmt.Sprintf("this member is not healthy, and too little time remains to stay "+
			"healthy for the required %s: %s", ro.Soak, h.Detail))
	case !h.Converged:
		return s.wait("not converged: " + h.Detail)
	case renewIn > 0 && age >= -ro.EvidenceTTL:
		a := s.wait("converged")
		a.Until = min(a.Until, s.Clock+renewIn)
		return a
	default:
		return Action{Act: ActConverge, Ref: ro.Ref, Reason: h.Detail}
	}
}

// swapTo starts the trial, or withdraws if it failed to start or too little time remains for the
// soak.
func (s Situation) swapTo(p Pointer, ro Rollout) Action {
	if s.View.Ballot.Withdrawn != "" {
		return s.wait("withdrawn: " + s.View.Ballot.Withdrawn)
	}
	if left := ro.ConfirmDeadline.Sub(s.View.Now); left < ro.Soak {
		return s.withdraw(ro, fmt.Sprintf("too late to start the trial: only %s of the confirm window remained, "+
			"but a member must stay healthy for %s", max(left, 0).Round(time.Millisecond), ro.Soak))
	}
	if why := s.failed(p); why != "" {
		return s.withdraw(ro, why)
	}
	if a, ok := s.run(p); ok {
		return a
	}
	return s.wait(s.Local.Failure.Reason)
}

func (s Situation) revert(ro Rollout, why string) Action {
	return Action{Act: ActRevert, Ref: ro.Ref, Reason: fmt.Sprintf("%s: %s", s.Self, why)}
}

// withdraw reports that the trial failed on this member, unless that is already recorded.
func (s Situation) withdraw(ro Rollout, why string) Action {
	if w := s.View.Ballot.Withdrawn; w != "" {
		return s.wait("withdrawn: " + w)
	}
	return Action{Act: ActWithdraw, Ref: ro.Ref, Reason: cmp.Or(why, unhealthy)}
}

// diverged explains why the member cannot apply the committed pointer, or returns "". This happens
// when the store's state is older than the member's, as after a restore.
func (s Situation) diverged() string {
	c, m := s.View.Committed, s.Memory
	switch {
	case c.IsZero() || c == m.Confirmed:
		return ""
	case !m.Confirmed.IsZero() && c.Generation == m.Confirmed.Generation && c.Digest != m.Confirmed.Digest:
		return fmt.Sprintf("the rollout store and this member disagree: "+
			"the store has committed %s as generation %d, but this member confirmed %s for that generation",
			c.Digest, c.Generation, m.Confirmed.Digest)
	case c.Generation < m.Highest || c.Generation < m.Confirmed.Generation:
		return fmt.Sprintf("the store's committed generation %d is lower than %d, which this member has applied: "+
			"was the store restored? Start a rollout with a higher generation",
			c.Generation, max(m.Highest, m.Confirmed.Generation))
	}
	return ""
}

// follow applies the committed artefact in three steps: prepare, save, then swap.
func (s Situation) follow() (Action, bool) {
	c := s.View.Committed
	if c.IsZero() || c == s.Memory.Confirmed || s.diverged() != "" {
		return s.run(s.Memory.Confirmed)
	}
	if s.Local.Running.IsZero() && s.Local.Failure.Pointer != c {
		// A new process first serves its local artefact, because the committed one may fail to
		// start.
		if a, ok := s.run(s.Memory.Confirmed); ok {
			return a, true
		}
	}
	if s.blocked(c) {
		return Action{}, false
	}
	if !s.Local.Built.ready(c) {
		return Action{Act: ActBuild, Pointer: c}, true
	}
	m := s.Memory
	m.Confirmed, m.Trial, m.Highest = c, nil, max(m.Highest, c.Generation)
	return Action{Act: ActRemember, Pointer: c, Memory: m}, true
}

// beginTrial starts a trial that this process voted for.
func (s Situation) beginTrial() (Action, bool) {
	ro, b := s.View.Rollout, s.View.Ballot
	if ro == nil || !ro.OnTrial() || !s.View.InEpoch || s.Memory.Trial != nil {
		return Action{}, false
	}
	if s.View.Now.After(ro.RevertDue()) {
		// Revert even if this process did not vote, because the other members are waiting for a
		// decision.
		return s.revert(*ro, "not confirmed in time"), true
	}
	if b.Boot != s.Boot || b.Vote != Acked || b.Withdrawn != "" {
		return Action{}, false
	}
	if ro.Generation <= s.Memory.Highest {
		return s.withdraw(*ro, s.lowGeneration(*ro)), true
	}
	p := ro.Pointer()
	if !s.Local.Built.ready(p) || s.failed(p) != "" || ro.ConfirmDeadline.Sub(s.View.Now) < ro.Soak {
		return s.swapTo(p, *ro), true
	}
	m := s.Memory
	m.Trial = &Trial{Ref: ro.Ref, Pointer: p, Deadline: ro.ConfirmDeadline}
	m.Highest = ro.Generation
	return Action{Act: ActRemember, Pointer: p, Memory: m}, true
}

func (s Situation) lowGeneration(ro Rollout) string {
	return fmt.Sprintf("the proposed generation %d is not newer than generation %d, "+
		"which this member has applied: was the store restored? Propose a higher generation. "+
		"If the member's state is from an earlier installation, stop the member, and delete its state directory or volume claim",
		ro.Generation, s.Memory.Highest)
}

// vote returns the next action for a rollout that needs this process's vote.
func (s Situation) vote() (Action, bool) {
	ro, b := s.View.Rollout, s.View.Ballot
	switch {
	case ro == nil || !ro.Voting() || !s.View.InEpoch,
		b.Boot == s.Boot && b.Vote != NoVote,
		s.View.Registration.Joined >= ro.Generation,
		s.View.Now.After(ro.Deadline):
		return Action{}, false
	}
	nack := func(why string) (Action, bool) { return Action{Act: ActNack, Ref: ro.Ref, Reason: why}, true }
	if ro.Generation <= s.Memory.Highest {
		return nack(s.lowGeneration(*ro))
	}
	if why := s.diverged(); why != "" && ro.Window > 0 {
		// This member would revert to a different artefact than the others.
		return nack(why + "; retry without a confirm window")
	} else if c := s.View.Committed; why == "" && !c.IsZero() && s.Local.Running != c {
		if f := s.Local.Failure; f.Pointer == c && f.Terminal {
			return nack(fmt.Sprintf("this member cannot accept a new rollout because it failed to apply the "+
				"previous one (generation %d): %s", c.Generation, f.Reason))
		}
		return s.wait("waiting to vote until this member runs the last committed configuration"), true
	}
	p := ro.Pointer()
	switch built := s.Local.Built; {
	case built != nil && built.Ref == ro.Ref && built.Refusal != "":
		return nack(built.Refusal)
	case built != nil && built.Ref == ro.Ref && s.View.AwaitingStage && built.BuildDigest != b.BuildDigest:
		return nack(fmt.Sprintf("this process built %q, but the cohort committed %q", built.BuildDigest, b.BuildDigest))
	case built != nil && built.Ref == ro.Ref:
		return Action{Act: ActAck, Ref: ro.Ref, BuildDigest: built.BuildDigest}, true
	case s.blocked(p):
		return s.wait(s.Local.Failure.Reason), true
	}
	return Action{Act: ActBuild, Ref: ro.Ref, Pointer: p, Candidate: true}, true
}

// tidy discards a build that is no longer needed.
func (s Situation) tidy() (Action, bool) {
	b := s.Local.Built
	if b == nil {
		return Action{}, false
	}
	if ro := s.View.Rollout; ro != nil && ro.Open() && ro.Ref == b.Ref && s.View.Ballot.Withdrawn == "" {
		return Action{}, false
	}
	return Action{Act: ActDiscard}, true
}
