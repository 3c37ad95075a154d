package barrier

import (
	"fmt"
	"time"
)

// Transitions are pure functions of the stored state and the store's time. They return the next
// state, or a sentinel error and no change. An adapter loads the state, calls a transition, and
// writes the result if the state has not changed since. An unchanged Revision means that the head
// needs no write.

// touch returns h with its revision incremented.
func (h Head) touch() Head {
	h.Revision++
	return h
}

// Join registers boot as a member's current process. reg is the member's stored registration, and
// seated reports whether it takes part in h.Rollout. The revision increases if joining invalidates
// the member's ballot in an open rollout.
func (h Head) Join(reg Registration, seated bool, boot BootID, incarnation uint64) (Head, Registration, error) {
	if reg.Boot == boot {
		return h, reg, nil
	}
	if reg.Incarnation != incarnation {
		return h, reg, fmt.Errorf("%w: the member is now registered to the process with boot ID %s (registration number %d)",
			ErrSuperseded, reg.Boot, reg.Incarnation)
	}
	if seated && h.open() != nil {
		h = h.touch()
	}
	return h, Registration{Boot: boot, Incarnation: incarnation + 1, Joined: h.Generation}, nil
}

// current returns the newest rollout if it matches r.
func (h Head) current(r Ref) (Rollout, error) {
	if h.Rollout == nil || h.Rollout.Ref != r {
		have := "no rollout exists"
		if h.Rollout != nil {
			have = "the most recent rollout is " + h.Rollout.Ref.String()
		}
		return Rollout{}, fmt.Errorf("%w: %v; %s", ErrUnknown, r, have)
	}
	return *h.Rollout, nil
}

// speaks returns an error unless boot may write this seat's ballot in ro. A nil seat means a
// non-member.
func (s *Seat) speaks(ro Rollout, boot BootID) error {
	switch {
	case s == nil:
		return fmt.Errorf("%w: of %v", ErrStranger, ro.Ref)
	case s.Registration.Boot != boot:
		return fmt.Errorf("%w: process %s", ErrSuperseded, s.Registration.Boot)
	case s.Registration.Joined >= ro.Generation && !s.Counts():
		return fmt.Errorf("%w of %v", ErrJoinedLate, ro.Ref)
	}
	return nil
}

// Ack returns a ballot that votes for the rollout. seat is nil if the caller is not a member of the
// rollout.
func (h Head) Ack(r Ref, seat *Seat, boot BootID, buildDigest string, now time.Time) (Ballot, error) {
	if p := buildDigestProblem(buildDigest); p != "" {
		return Ballot{}, fmt.Errorf("%w: %s", ErrInvalid, p)
	}
	return h.vote(r, seat, Ballot{Boot: boot, Vote: Acked, BuildDigest: buildDigest, VotedAt: now})
}

// Nack votes against the rollout.
func (h Head) Nack(r Ref, seat *Seat, boot BootID, reason string, now time.Time) (Ballot, error) {
	return h.vote(r, seat, Ballot{Boot: boot, Vote: Nacked, Reason: cut(reason), VotedAt: now})
}

func (h Head) vote(r Ref, seat *Seat, b Ballot) (Ballot, error) {
	ro, err := h.current(r)
	if err != nil {
		return Ballot{}, err
	}
	if ro.OnTrial() && seat != nil && seat.Registration.Boot == b.Boot && seat.replaceable() {
		return ro.voteAgain(seat.Ballot, b)
	}
	if err := seat.speaks(ro, b.Boot); err != nil {
		return Ballot{}, err
	}
	if cast := seat.Ballot; cast.Boot == b.Boot && cast.Vote != NoVote {
		// Ignore the reason, because a retry may word it differently.
		if cast.Vote != b.Vote || cast.BuildDigest != b.BuildDigest {
			return Ballot{}, fmt.Errorf("%w: %s", ErrVoted, cast.Vote)
		}
		return cast, nil
	}
	if !ro.Voting() {
		return Ballot{}, ro.decided()
	}
	if b.VotedAt.After(ro.Deadline) {
		return Ballot{}, fmt.Errorf("%w: cannot vote on %v", ErrLate, ro.Ref)
	}
	return b, nil
}

// voteAgain replaces the Ack of a process that restarted during the trial. Members do this only
// while they wait for their stage; see [Stages.View]. The new ballot has no evidence, so it cannot
// shorten the member's soak.
func (r Rollout) voteAgain(old, b Ballot) (Ballot, error) {
	switch {
	case b.VotedAt.After(r.ConfirmDeadline):
		return Ballot{}, fmt.Errorf("%w: cannot vote on %v", ErrLate, r.Ref)
	case b.Vote == Acked && b.BuildDigest != old.BuildDigest:
		return Ballot{}, fmt.Errorf("%w: an earlier process built %q", ErrVoted, old.BuildDigest)
	}
	return b, nil
}

func (r Rollout) decided() error {
	return &DecidedError{Ref: r.Ref, State: r.State, Reason: r.Reason}
}

// onTrial returns the newest rollout if it matches r, is on trial, and boot voted for it.
func (h Head) onTrial(r Ref, seat *Seat, boot BootID) (Rollout, error) {
	ro, err := h.current(r)
	if err != nil {
		return Rollout{}, err
	}
	if err := seat.speaks(ro, boot); err != nil {
		return Rollout{}, err
	}
	switch {
	case ro.Voting(), ro.State == Committed && ro.Window == 0:
		return Rollout{}, fmt.Errorf("%w: %v is %s", ErrNoWindow, ro.Ref, ro.State)
	case !ro.OnTrial():
		return Rollout{}, ro.decided()
	}
	return ro, nil
}

// Converge returns the member's ballot with its evidence recorded or renewed.
func (h Head) Converge(r Ref, seat *Seat, boot BootID, detail string, now time.Time) (Ballot, error) {
	ro, err := h.onTrial(r, seat, boot)
	if err != nil {
		return Ballot{}, err
	}
	b := seat.Ballot
	if b.Withdrawn != "" {
		return Ballot{}, fmt.Errorf("%w: %s", ErrWithdrawn, b.Withdrawn)
	}
	switch age := now.Sub(b.RenewedAt); {
	case b.ConvergedSince.IsZero() || age.Abs() > ro.EvidenceTTL: // missing, expired or in the future
		b.ConvergedSince, b.RenewedAt = now, now
	case age > 0:
		b.RenewedAt = now
	}
	b.Detail = cut(detail)
	return b, nil
}

// Withdraw marks the trial as failed on a member. It increases the revision so that a concurrent
// Confirm fails.
func (h Head) Withdraw(r Ref, seat *Seat, boot BootID, reason string, now time.Time) (Head, Ballot, error) {
	if _, err := h.onTrial(r, seat, boot); err != nil {
		return h, Ballot{}, err
	}
	b := seat.Ballot
	if b.Withdrawn != "" {
		return h, b, nil
	}
	if reason == "" {
		reason = "no reason given"
	}
	b.ConvergedSince, b.RenewedAt = time.Time{}, time.Time{}
	b.Withdrawn, b.WithdrawnAt = cut(reason), now
	return h.touch(), b, nil
}
