package describe

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// maxCauses limits the causes that RolloutReason lists. The table of members shows them all.
const maxCauses = 5

// RolloutReason names the members that ended the rollout, with each shared cause printed once, as
// in "failed on a, b: down". It returns the stored reason if something else ended the rollout, or
// if r has no members or reason code.
func RolloutReason(r *client.Rollout) string {
	var (
		prefix  string
		causeOf func(client.RolloutMember) string
	)
	switch {
	case r.ReasonCode == barrier.ReasonNack:
		prefix, causeOf = "refused by ", func(m client.RolloutMember) string { return refusal(m, r.Evidence) }
	case r.ReasonCode == barrier.ReasonFailed, r.ReasonCode == barrier.ReasonRestarted && r.State == string(barrier.Reverted):
		prefix, causeOf = "failed on ", failure
	default:
		return r.Reason
	}
	var causes []string
	nodes := map[string][]string{}
	for _, m := range r.Members {
		if cause := causeOf(m); cause != "" {
			if nodes[cause] == nil {
				causes = append(causes, cause)
			}
			nodes[cause] = append(nodes[cause], m.Name)
		}
	}
	if causes == nil {
		return r.Reason // the control plane's own review ended it
	}
	var parts []string
	for _, cause := range causes[:min(len(causes), maxCauses)] {
		parts = append(parts, strings.Join(nodes[cause], ", ")+": "+cause)
	}
	if len(causes) > maxCauses {
		parts = append(parts, "and "+plural.Count(len(causes)-maxCauses, "more cause"))
	}
	return prefix + strings.Join(parts, "; ")
}

// refusal returns why m voted against the rollout, or "". Each node words the harm that replay
// predicts with its own counts, so the nodes that replayed share the pooled result instead.
func refusal(m client.RolloutMember, e *client.RolloutEvidence) string {
	switch {
	case m.Vote != string(barrier.Nacked):
		return ""
	case e == nil || e.Impact == nil || !e.Impact.Harmful || e.ImpactAccepted,
		slices.ContainsFunc(e.Impact.Missing, func(n client.MissingNode) bool { return n.Node == m.Name }):
		return m.Reason
	}
	return evidence.PredictsHarm + ": " + e.Impact.Harm()
}

// failure returns why the trial failed on m, or "".
func failure(m client.RolloutMember) string {
	if m.Restarted {
		return "restarted in the window"
	}
	return m.Withdrawn
}
