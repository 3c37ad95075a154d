package describe

import (
	"cmp"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/protocol/problem"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
)

// Finding is a runtime problem, or a problem or warning in a zone's state.
type Finding struct {
	Zone     string
	Severity problem.Severity
	Summary  string
	// Fix has no text if Summary includes the fix, as that of a validation error does.
	Fix remedy.Offer
	// Runtime has the nodes and the time. It is nil for the problems and warnings in a zone's state.
	Runtime *client.RuntimeProblem
	// Related holds the consequences that have a fix of their own, such as undoing the change after
	// which the problem began.
	Related []Finding
}

// SummaryOf returns the summary of p, which a control plane of an earlier release does not send.
func SummaryOf(p client.RuntimeProblem) string {
	return cmp.Or(p.Summary, p.Zone+": "+p.Object+": "+p.Cause)
}

// RemedyOf is like SummaryOf for the fix.
func RemedyOf(p client.RuntimeProblem) remedy.Offer {
	if p.Remedy == nil {
		return remedy.Offer{Text: p.Fix}
	}
	return remedy.Offer(*p.Remedy)
}

// RuntimeFinding converts a runtime problem.
func RuntimeFinding(p client.RuntimeProblem) Finding {
	severity := cmp.Or(problem.Severity(p.Severity), problem.Failing)
	return Finding{Zone: p.Zone, Severity: severity, Summary: SummaryOf(p), Fix: RemedyOf(p), Runtime: &p}
}

// FindingOf converts a problem or warning of a zone's state. Its summary leaves out the zone.
func FindingOf(p client.Problem) Finding {
	f := Finding{Zone: p.Zone, Severity: problem.Warning}
	p.Zone = ""
	if p.Remedy == nil {
		f.Summary = p.String()
		return f
	}
	// The cause names the object in the user's terms.
	f.Summary, f.Fix = cmp.Or(p.Cause, p.Message), remedy.Offer(*p.Remedy)
	if code := problem.Code(p.Code); code.Declared() {
		f.Severity = code.Declaration().Severity
	}
	return f
}

// Findings returns everything that needs attention in a zone, most urgent first. A cause hides its
// consequences. runtime may hold the problems of other zones too.
func Findings(z client.ZoneState, runtime []client.RuntimeProblem) (found []Finding) {
	for _, p := range runtime {
		if p.Zone == z.Name {
			found = append(found, RuntimeFinding(p))
		}
	}
	for _, p := range slices.Concat(z.Problems, z.Warnings) {
		f := FindingOf(p)
		f.Zone = z.Name
		cause := slices.IndexFunc(found, func(c Finding) bool { return c.Runtime != nil && Explains(c.Runtime, p) })
		switch {
		case cause < 0:
			found = append(found, f)
		case IsRegression(p):
			found[cause].Related = append(found[cause].Related, f)
		}
	}
	rank := map[problem.Severity]int{problem.Warning: 1}
	slices.SortStableFunc(found, func(a, b Finding) int { return cmp.Compare(rank[a.Severity], rank[b.Severity]) })
	return found
}

// Explains reports whether a runtime problem is the cause of a warning, or says the same.
func Explains(cause *client.RuntimeProblem, w client.Problem) bool {
	declared := problem.Code(w.Code).Declaration()
	inScope := declared.Within != problem.SameHost || slices.Contains(cause.Hosts, w.Host)
	return cause.Code == w.Code || inScope && slices.Contains(declared.Follows, problem.Code(cause.Code))
}
