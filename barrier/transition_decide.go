package barrier

import (
	"fmt"
	"strings"
	"time"
)

// WithClaim makes t the only token allowed to decide, and moves a Proposed rollout to Staging.
func (h Head) WithClaim(t Token) (Head, error) {
	if t == 0 {
		return h, fmt.Errorf("%w: coordinator lease token must not be 0", ErrInvalid)
	}
	if t > MaxNumber {
		return h, fmt.Errorf("%w: coordinator lease token %d exceeds the maximum of %d", ErrInvalid, t, uint64(MaxNumber))
	}
	if t < h.Claim {
		return h, h.fenced(t)
	}
	proposed := h.Rollout != nil && h.Rollout.State == Proposed
	if t == h.Claim && !proposed {
		return h, nil
	}
	h.Claim = t
	if proposed {
		ro := *h.Rollout
		ro.State = Staging
		h.Rollout = &ro
	}
	return h.touch(), nil
}

func (h Head) fenced(t Token) error {
	return fmt.Errorf("%w: the current lease token is %d, but the request has %d", ErrFenced, h.Claim, t)
}

// claimed returns the newest rollout if it matches r and t holds the claim.
func (h Head) claimed(r Ref, t Token) (Rollout, error) {
	ro, err := h.current(r)
	if err != nil {
		return Rollout{}, err
	}
	if t != h.Claim || t == 0 {
		return Rollout{}, h.fenced(t)
	}
	return ro, nil
}

// decide returns h with ro moved to state s and the decision recorded.
func (h Head) decide(ro Rollout, s State, by Authority, reason string, now time.Time) Head {
	ro.State, ro.DecidedAt, ro.DecidedBy, ro.Reason = s, now, by.String(), cut(reason)
	ro.Cause = by.Cause
	h.Rollout = &ro
	return h.touch()
}

// Commit is the transition for Decider.Commit. seats must hold every member of the rollout, and
// rosterRevision is the current roster revision. margin is the maximum error in now when the write
// takes effect. It is 0 for stores that read their clock during the write.
func (h Head) Commit(r Ref, t Token, seats []Seat, rosterRevision uint64, now time.Time, margin time.Duration) (Head, error) {
	ro, err := h.claimed(r, t)
	if err != nil {
		return h, err
	}
	switch {
	case ro.State == Committed:
		return h, nil
	case ro.State == Proposed:
		return h, fmt.Errorf("%w: no coordinator has started collecting votes for %v yet", ErrBarrier, ro.Ref)
	case ro.State != Staging:
		return h, ro.decided()
	case rosterRevision != ro.RosterRevision:
		return h, fmt.Errorf("%w: the member list is now at revision %d, but %v was proposed for revision %d",
			ErrRoster, rosterRevision, ro.Ref, ro.RosterRevision)
	case now.Add(margin).After(ro.Deadline):
		return h, fmt.Errorf("%w: for %v", ErrLate, ro.Ref)
	}
	if c := count(ro, seats); len(c.missing)+len(c.nacks)+len(c.late) > 0 || c.differ != "" {
		return h, fmt.Errorf("%w: %s", ErrBarrier, c)
	}
	ro.CommittedAt = now
	if ro.Window > 0 {
		ro.ConfirmDeadline = now.Add(ro.Window)
	} else {
		h.Committed = ro.Pointer()
	}
	return h.decide(ro, Committed, ByClaim(t), "", now), nil
}

// Abort cancels a rollout that has not committed.
func (h Head) Abort(r Ref, by Authority, reason string, now time.Time) (Head, error) {
	ro, err := h.decidable(r, by)
	if err != nil {
		return h, err
	}
	switch {
	case by.Member != "":
		return h, fmt.Errorf("%w: a member can revert a rollout but cannot abort it", ErrInvalid)
	case ro.State == Aborted:
		return h, nil
	case !ro.Voting():
		return h, ro.decided()
	}
	return h.decide(ro, Aborted, by, reason, now), nil
}

// decidable returns the newest rollout if it matches r and the authority is valid and not fenced.
func (h Head) decidable(r Ref, by Authority) (Rollout, error) {
	if err := by.check(); err != nil {
		return Rollout{}, err
	}
	ro, err := h.current(r)
	if err != nil {
		return Rollout{}, err
	}
	if by.Token != 0 && by.Token != h.Claim {
		return Rollout{}, h.fenced(by.Token)
	}
	return ro, nil
}

// Confirm makes a trial final and updates the committed pointer. See [Head.Commit] for seats and
// margin.
func (h Head) Confirm(r Ref, t Token, seats []Seat, now time.Time, margin time.Duration) (Head, error) {
	ro, err := h.claimed(r, t)
	if err != nil {
		return h, err
	}
	switch {
	case ro.State == Confirmed:
		return h, nil
	case ro.Voting(), ro.State == Committed && ro.Window == 0:
		return h, fmt.Errorf("%w: %v is %s", ErrNoWindow, ro.Ref, ro.State)
	case !ro.OnTrial():
		return h, ro.decided()
	case now.Add(margin).After(ro.ConfirmDeadline):
		return h, fmt.Errorf("%w: cannot confirm %v", ErrLate, ro.Ref)
	}
	if w := weigh(ro, seats, now, margin); !w.confirmed() {
		return h, fmt.Errorf("%w: %s", ErrNotConverged, w)
	}
	h.Committed = ro.Pointer()
	return h.decide(ro, Confirmed, ByClaim(t), "", now), nil
}

// Revert undoes a trial. seat belongs to by.Member, and is nil if the caller is not a member of the
// rollout.
func (h Head) Revert(r Ref, by Authority, seat *Seat, reason string, now time.Time) (Head, error) {
	ro, err := h.decidable(r, by)
	if err != nil {
		return h, err
	}
	if by.Member != "" {
		switch {
		case seat == nil:
			return h, fmt.Errorf("%w: of %v", ErrStranger, ro.Ref)
		case seat.Registration.Boot != by.Boot:
			return h, fmt.Errorf("%w: process %s", ErrSuperseded, seat.Registration.Boot)
		}
	}
	switch {
	case ro.State == Reverted:
		return h, nil
	case ro.Voting(), ro.State == Committed && ro.Window == 0:
		return h, fmt.Errorf("%w: %v is %s", ErrNoWindow, ro.Ref, ro.State)
	case !ro.OnTrial():
		return h, ro.decided()
	case by.Member != "" && !now.After(ro.RevertDue()):
		return h, fmt.Errorf("%w: a member can revert %v only after the confirm deadline and grace period", ErrEarly, ro.Ref)
	}
	return h.decide(ro, Reverted, by, reason, now), nil
}

// tally summarizes the votes on a rollout.
type tally struct {
	missing []MemberID // the current process has not voted
	late    []MemberID // joined after the proposal and cannot vote
	nacks   []string   // "member: reason"
	differ  string     // describes mismatched build digests or member counts

	incomplete bool // the store returned the wrong number of seats
}

func count(ro Rollout, seats []Seat) tally {
	var (
		t     tally
		first *Seat
	)
	for i := range seats {
		s := &seats[i]
		switch {
		case s.Registration.Boot != "" && s.Registration.Joined >= ro.Generation:
			t.late = append(t.late, s.Member)
		case !s.Counts() || s.Ballot.Vote == NoVote:
			t.missing = append(t.missing, s.Member)
		case s.Ballot.Vote == Nacked:
			t.nacks = append(t.nacks, fmt.Sprintf("%s: %s", s.Member, s.Ballot.Reason))
		case first == nil:
			first = s
		case s.Ballot.BuildDigest != first.Ballot.BuildDigest && t.differ == "":
			t.differ = fmt.Sprintf("%s built %q and %s built %q", first.Member, first.Ballot.BuildDigest, s.Member, s.Ballot.BuildDigest)
		}
	}
	if len(seats) != ro.EpochSize {
		t.incomplete = true
		t.differ = fmt.Sprintf("the rollout has %d members, but the store returned %d", ro.EpochSize, len(seats))
	}
	return t
}

func (t tally) String() string {
	var parts []string
	if len(t.nacks) > 0 {
		parts = append(parts, "refused by "+strings.Join(t.nacks, "; "))
	}
	if len(t.late) > 0 {
		parts = append(parts, "started after the proposal, so these members cannot vote on the rollout: "+names(t.late))
	}
	if t.differ != "" {
		parts = append(parts, t.differ)
	}
	if len(t.missing) > 0 {
		parts = append(parts, "no vote from "+names(t.missing))
	}
	return strings.Join(parts, "; ")
}

// evidence summarizes the members' health reports at one point in time.
type evidence struct {
	failed  []string   // "member: reason" for each member that failed the trial
	missing []MemberID // no unexpired evidence
	soaking []MemberID // renewals do not yet span the soak
	until   time.Time  // earliest end of all soaks; may be in the past
	size    bool       // whether the store returned every member

	restarted []int // indexes of the seats that failed by restarting
}

// RestartedInWindow follows a member's ID in Rollout.Reason if the trial was reverted because that
// member restarted.
const RestartedInWindow = ": restarted in the window"

// weigh evaluates the evidence, assuming the worst clock error within margin of now.
func weigh(ro Rollout, seats []Seat, now time.Time, margin time.Duration) evidence {
	e := evidence{size: len(seats) == ro.EpochSize}
	for i, s := range seats {
		b := s.Ballot
		switch {
		case s.Counts() && b.Vote == Nacked:
			e.failed = append(e.failed, fmt.Sprintf("%s: restarted, and then refused the change: %s", s.Member, b.Reason))
			e.restarted = append(e.restarted, i)
		case !s.Counts() || b.Vote != Acked:
			e.failed = append(e.failed, string(s.Member)+RestartedInWindow)
			e.restarted = append(e.restarted, i)
		case b.Withdrawn != "":
			e.failed = append(e.failed, fmt.Sprintf("%s: %s", s.Member, b.Withdrawn))
		case b.RenewedAt.Sub(now) > ro.EvidenceTTL+margin:
			// The evidence's age is unknown, and it would become valid again when the clock catches
			// up.
			e.failed = append(e.failed, fmt.Sprintf("%s: its health report is dated in the future: the store's clock stepped back", s.Member))
		case b.RenewedAt.IsZero() || now.Sub(b.RenewedAt) > ro.EvidenceTTL-margin:
			e.missing = append(e.missing, s.Member)
		case !b.Soaked(ro.Soak), now.Sub(b.ConvergedSince) < ro.Soak+margin:
			e.soaking = append(e.soaking, s.Member)
			if done := b.ConvergedSince.Add(ro.Soak + margin); done.After(e.until) {
				e.until = done
			}
		}
	}
	return e
}

func (e evidence) confirmed() bool {
	return e.size && len(e.failed)+len(e.missing)+len(e.soaking) == 0
}

func (e evidence) String() string {
	var parts []string
	if len(e.failed) > 0 {
		parts = append(parts, "failed on "+strings.Join(e.failed, "; "))
	}
	if len(e.missing) > 0 {
		parts = append(parts, "not converged: "+names(e.missing))
	}
	if len(e.soaking) > 0 {
		parts = append(parts, "not yet healthy for long enough: "+names(e.soaking))
	}
	if !e.size {
		parts = append(parts, "the store did not return every member of the rollout")
	}
	return strings.Join(parts, "; ")
}

// names formats up to ten member IDs and counts the rest.
func names(ms []MemberID) string {
	const most = 10
	var b strings.Builder
	for i, m := range ms {
		if i == most {
			fmt.Fprintf(&b, " and %d more", len(ms)-most)
			break
		}
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(string(m))
	}
	return b.String()
}
