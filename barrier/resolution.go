package barrier

import (
	"regexp"
	"slices"
	"strings"
)

// Resolution summarizes how a rollout ended, with values suitable for metric labels. For an aborted
// or reverted rollout, Reason is "nack", "deadline", "restarted", "roster", "build", "operator",
// "deadman", "failed" or "other".
type Resolution struct {
	Outcome State
	Reason  string // a reason code such as ReasonNack; empty unless aborted or reverted
}

// Resolution classifies a finished rollout by who decided it and by its stored Cause. Only rows
// without a Cause, written by the first release, are classified by their Reason text.
func (r Rollout) Resolution() Resolution {
	out := Resolution{Outcome: r.State}
	_, operator := r.DecidedByOperator()
	_, member := r.DecidedByMember()
	switch {
	case r.State != Aborted && r.State != Reverted:
	case operator:
		out.Reason = ReasonOperator
	case member:
		out.Reason = ReasonDeadman
	case r.DecidedBy == byRosterChange:
		out.Reason = ReasonRoster
	case r.Cause != "":
		out.Reason = r.Cause.code()
	default:
		out.Reason = legacyReasonCode(r)
	}
	return out
}

// DecidedByOperator returns the operator who aborted or reverted the rollout, if one did.
func (r Rollout) DecidedByOperator() (string, bool) {
	if name, ok := strings.CutPrefix(r.DecidedBy, operatorPrefix); ok {
		return name, true
	}
	return "", false
}

// DecidedByMember returns the member whose deadman reverted the rollout, if one did.
func (r Rollout) DecidedByMember() (MemberID, bool) {
	if id, ok := strings.CutPrefix(r.DecidedBy, deadmanPrefix); ok {
		return MemberID(id), true
	}
	return "", false
}

// Restarted returns the members whose process was replaced after voting. Once the rollout has
// ended, it returns only those whose restart reverted the trial. seats must be all of the
// rollout's seats, sorted by member, as a store returns them.
func (r Rollout) Restarted(seats []Seat) []MemberID {
	if !r.Open() && r.Resolution() != (Resolution{Reverted, ReasonRestarted}) {
		return nil
	}
	var members, legacy []MemberID
	if r.Cause == "" {
		legacy = legacyRestarts(r.Reason)
	}
	for i, s := range seats {
		replaced := s.Ballot.Boot != "" && !s.Counts()
		if replaced && (r.Open() || r.Cause.hasSeat(i) || slices.Contains(legacy, s.Member)) {
			members = append(members, s.Member)
		}
	}
	return members
}

// The rest of this file reads rows that older versions wrote without a Cause. Its strings are
// their wording and must not change when messages are reworded.

var legacyBuild = regexp.MustCompile(`^[\w.-]+ built `)

// legacyReasonCode matches prefixes, because the rest of a reason quotes text from hosts.
func legacyReasonCode(r Rollout) string {
	starts := func(prefix string) bool { return strings.HasPrefix(r.Reason, prefix) }
	switch {
	case starts("the roster changed"):
		return ReasonRoster
	case starts("the deadline passed"), starts("not confirmed in time"):
		return ReasonDeadline
	case starts("refused by "):
		return ReasonNack
	case starts("started after the proposal"), r.State == Reverted && len(legacyRestarts(r.Reason)) > 0:
		return ReasonRestarted
	case starts("failed on "):
		return ReasonFailed
	case legacyBuild.MatchString(r.Reason):
		return ReasonBuild
	}
	return ReasonOther
}

// legacyRestarts returns the members that the reason of a revert lists as restarted.
func legacyRestarts(reason string) []MemberID {
	var members []MemberID
	for entry := range strings.SplitSeq(strings.TrimPrefix(reason, "failed on "), "; ") {
		if id, ok := strings.CutSuffix(entry, RestartedInWindow); ok && checkID(id) == "" {
			members = append(members, MemberID(id))
		}
	}
	return members
}
