package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

const (
	// reportTimeout is how long a trial waits for a member's evidence. It ends the trials of the whole
	// cohort, which allow for a restart, and those of a member that is present but stuck.
	reportTimeout = 2 * fleet.Patience
	// revoteTimeout replaces reportTimeout once the member has restarted and builds the change again.
	revoteTimeout = 2 * time.Minute
)

// reviewVote aborts a vote among the present members once one of them is no longer present.
func (e *Evidence) reviewVote(ctx context.Context, row barrier.Row) (barrier.Review, error) {
	presentOnly, err := e.flags.Has(ctx, row.Rollout.ID, PresentOnly)
	if err != nil || !presentOnly {
		return barrier.Review{}, err
	}
	census, err := e.presence.RecentCensus(ctx)
	if err != nil {
		return barrier.Review{}, err
	}
	for _, seat := range row.Seats {
		n := census.Node(string(seat.Member))
		if n == nil {
			continue // its removal aborts the vote
		}
		late := !seat.Counts() && row.Now.Sub(row.Rollout.ProposedAt) > fleet.Patience
		var why string
		switch {
		case late && n.DiskFailed():
			why = "cannot write its state"
		case !n.DroppedOut():
			continue
		case n.Presence.Absent():
			why = n.Presence.Phrase()
		default:
			why = "cannot install the live version"
		}
		return barrier.Review{Fail: n.Name + " " + why, Cause: barrier.ReasonDeadline}, nil
	}
	return barrier.Review{}, nil
}

// findAbsent sets the members for which a trial must end.
func (e *Evidence) findAbsent(ctx context.Context, o *observed, now time.Time) error {
	ro := o.rollout
	// While no member reports, the control plane is the likely cause. After such an outage, members do
	// not all reconnect at the same moment.
	lifetime := reportLifetime(ro, false)
	someReport := slices.ContainsFunc(o.heard, func(at time.Time) bool { return now.Sub(at) <= lifetime })
	silenceCounts := e.reporting.holds(someReport, ro.ID, now, 2*lifetime)
	lastReview := someReport && now.After(ro.ConfirmDeadline)
	if silenceCounts || lastReview {
		o.unreachable = o.overdueMembers(now)
	}
	census, err := e.presence.RecentCensus(ctx)
	if err != nil {
		return err
	}
	presentOnly, err := e.flags.Has(ctx, ro.ID, PresentOnly)
	if err != nil {
		return err
	}
	o.departed = map[barrier.MemberID]string{}
	for _, seat := range o.seats {
		restartedNormally, err := e.restartedNormally(ctx, o, seat)
		if err != nil {
			return err
		}
		switch n := census.Node(string(seat.Member)); {
		case n == nil:
			o.departed[seat.Member] = "was removed"
		case !presentOnly:
		case restartedNormally:
			o.departed[seat.Member] = "was restarted"
		case n.CannotStore(ro.Version):
			o.departed[seat.Member] = "cannot write its state"
		case !n.DroppedOut():
		case n.Presence == nodeproto.Stopped:
			o.departed[seat.Member] = "was stopped"
		case silenceCounts:
			o.unreachable = append(o.unreachable, seat.Member)
		}
	}
	return nil
}

func (e *Evidence) noteStop(ctx context.Context, id barrier.RolloutID, m barrier.MemberID) error {
	return e.flags.Set(ctx, id, stoppedOn(m))
}

// restartedNormally reports whether the member has replaced a process that announced its shutdown
// while it served the trial.
func (e *Evidence) restartedNormally(ctx context.Context, o *observed, seat barrier.Seat) (bool, error) {
	if seat.Counts() {
		return false, nil // the process that voted is still registered
	}
	return e.flags.Has(ctx, o.rollout.ID, stoppedOn(seat.Member))
}

// overdueMembers returns the members that have sent no evidence for too long. A custom node may send no
// reports, so only the confirm deadline limits the wait for it.
func (o *observed) overdueMembers(now time.Time) (silent []barrier.MemberID) {
	lifetime := reportLifetime(o.rollout, false)
	for i, seat := range o.seats {
		limit := reportTimeout
		if now.After(o.rollout.ConfirmDeadline) {
			limit = o.rollout.EvidenceTTL
		} else if !seat.Counts() {
			limit = revoteTimeout
		}
		switch age := now.Sub(o.heard[i]); {
		case o.heard[i].IsZero(), age <= lifetime:
		case min(age, now.Sub(seat.Ballot.RenewedAt), now.Sub(seat.Ballot.VotedAt)) > limit:
			silent = append(silent, seat.Member)
		}
	}
	return silent
}

// addNodeFailures sets the verdict if a member withdrew, restarted or is unreachable, unless it is
// harmful already. It is harmful if such a member may have served the change, and inconclusive
// otherwise.
func (o *observed) addNodeFailures(a *evidence.HealthAssessment) {
	var found *evidence.HealthFinding
	// If a member has served the change for a whole soak, merely switching to it is not fatal.
	survived := slices.ContainsFunc(o.seats, func(s barrier.Seat) bool { return s.Ballot.Soaked(o.rollout.Soak) })
	for i, seat := range o.seats {
		m, b, waiting := o.members[i], seat.Ballot, !o.stages.Admits(seat.Member)
		unswitched := m.Report != nil && !m.Report.Switched && b.RenewedAt.IsZero()
		f := evidence.HealthFinding{Verdict: verdict.Harmful, Signal: evidence.NodeFailed, Node: m.Name}
		// A member that dies as it switches cannot report that it has.
		blameless := waiting || unswitched && survived
		switch {
		case b.Withdrawn != "":
			// It could not start the trial, unless its report is too old to show that.
			f.Message = b.Withdrawn
			blameless = waiting || unswitched && b.WithdrawnAt.Sub(o.heard[i]) <= reportLifetime(o.rollout, false)
		case b.Vote == barrier.Nacked:
			f.Message, blameless = "restarted, and then refused the change: "+b.Reason, true
		case o.departed[seat.Member] != "":
			f.Verdict, f.Message = verdict.Inconclusive, o.departed[seat.Member]
		case slices.Contains(o.unreachable, seat.Member):
			f.Message = fmt.Sprintf("unreachable since %s", o.heard[i].UTC().Format(time.RFC3339))
		case !seat.Counts() && !waiting && o.rollout.State != barrier.Confirmed:
			f.Message = "restarted during the trial"
		default:
			continue
		}
		if blameless {
			f.Verdict, f.Message = verdict.Inconclusive, f.Message+" (it never served the change)"
		}
		if found == nil || found.Verdict != verdict.Harmful && f.Verdict == verdict.Harmful {
			found = &f
		}
	}
	if found != nil && a.Verdict != verdict.Harmful {
		a.Verdict, a.Summary, a.Waiting = found.Verdict, found.Node+": "+found.Message, false
		a.Findings = slices.Insert(a.Findings, 0, *found)
	}
}

// restsOnNodeFailure reports whether addNodeFailures decided the verdict of a, which may be nil.
func restsOnNodeFailure(a *evidence.HealthAssessment) bool {
	return a != nil && len(a.Findings) > 0 && a.Findings[0].Signal == evidence.NodeFailed
}
