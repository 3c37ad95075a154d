package rollout

import (
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
	"github.com/guardyn-edge/guardyn/internal/safeguard/verdict"
)

const (
	// maxSilence is how long a trial waits for a member that has stopped reporting. It allows for a
	// restart.
	maxSilence = 30 * time.Second
	// maxSilenceToVote replaces maxSilence once the member has restarted and builds the change again.
	maxSilenceToVote = 2 * time.Minute
)

// silentMembers returns the members that have sent nothing for too long. It returns nil if no
// member is reporting, because the control plane is then the likely cause. Older nodes send no
// reports, so only the confirm deadline limits the wait for them.
func (o *observed) silentMembers(now time.Time) (silent []barrier.MemberID) {
	lifetime, othersReport := reportLifetime(o.rollout, false), false
	for i, seat := range o.seats {
		limit := maxSilence
		if now.After(o.rollout.ConfirmDeadline) {
			limit = o.rollout.EvidenceTTL
		} else if !seat.Counts() {
			limit = maxSilenceToVote
		}
		switch age := now.Sub(o.heard[i]); {
		case o.heard[i].IsZero():
		case age <= lifetime:
			othersReport = true
		case min(age, now.Sub(seat.Ballot.RenewedAt), now.Sub(seat.Ballot.VotedAt)) > limit:
			silent = append(silent, seat.Member)
		}
	}
	if !othersReport {
		return nil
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
