package exposure

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// An Undo is a person's undo of one change in one zone. It may open again what that change has closed, and
// replay decides whether that needs consent. Its methods find what needs consent whoever has visited.
//
//	v2  blocks /cart by mistake, and limits *.internal to the office
//	v3  adds the site wiki.internal
//
// For the undo of v2, NeverPublic finds the rules on the wiki. If a warning names the block of /cart,
// Warned excuses that rule, and finds the office's rule on the older sites too.
type Undo struct {
	// Before precedes the undone change, and Next is the result. Any of the zones may be nil.
	Before, Live, Next *zone.Zone
}

// Lifted returns all protections of the live zone that the undo may lift.
func (u Undo) Lifted() Findings { return Opened(u.Live, u.Next).WithoutRateLimits() }

// Returned returns the protections that a returning backend had, and would now lack.
func (u Undo) Returned() Findings { return Returned(u.Before, u.Live, u.Next) }

// NeverPublic returns the lifted protections on which later changes rely. Those have put a backend behind
// them, or removed an older protection of the same pages.
func (u Undo) NeverPublic() Findings {
	found := Uncovered(u.Live, u.Before, u.Next).toStrangers()
	return append(found, Replaced(u.Before, u.Live, u.Next).Except(found)...)
}

// Warned checks an undo that warnings offer. causes holds the names under which they report refusals, if
// any. It returns the causes that may be lifted without consent, and the protections that need it.
func (u Undo) Warned(causes []string) (excused []string, others Findings) {
	lifted := u.Lifted()
	others = lifted.toStrangers()
	if len(causes) == 0 {
		// Replay evaluates a weaker protection. It cannot do that behind a rule whose effects are excused.
		return nil, others.Where(Finding.IsGone)
	}
	for _, cause := range causes {
		named := lifted.Where(func(f Finding) bool { return f.HasCause(cause, u.Live) })
		if len(named) > 0 && !slices.ContainsFunc(named, u.restrictsAccess) {
			excused = append(excused, cause)
			others = others.Except(named)
		}
	}
	return excused, others
}

// restrictsAccess reports whether a protection admits some clients, and so refuses others on purpose.
func (u Undo) restrictsAccess(f Finding) bool {
	if f.Kind == Authentication || f.Rule == nil {
		return f.Kind == Authentication
	}
	// An allow rule for the office and a block of everyone else, added together, are one rule on addresses.
	exemptions := missingFrom(versionOf(u.Next).rulesFor(f.Host, Exempts), versionOf(u.Live).rulesFor(f.Host, Exempts))
	return readsAddress(f.Rule) || slices.ContainsFunc(exemptions, readsAddress)
}

func readsAddress(r *zone.Rule) bool { return strings.Contains(r.Expression, "ip.src") }
