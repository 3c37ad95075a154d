package traffic

import (
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/edge/internal/decision"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/internal/config/zonediff"
	"github.com/guardyn-edge/guardyn/internal/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

// A warning normally names the last change before the failures. Some changes are narrow: they can cause
// only one kind of failure. Suppose that v4 moves a site, v5 blocks /.git and v6 sets a timeout. A 504
// then names v6, a 403 from the new rule v5, and a 500 still v4.

// maxNarrow limits the narrow changes that a streak remembers.
const maxNarrow = 8

// symptoms holds the failures that a narrow change can cause.
type symptoms struct {
	timeouts bool
	rules    []string // the names of the rules that it has appended
}

// symptoms returns nil unless c only edits timeouts, or only appends rules that turn requests away.
func (c Change) symptoms() *symptoms {
	if c.editsOnlyTimeouts() {
		return &symptoms{timeouts: true}
	}
	var s symptoms
	for _, e := range zonediff.Between(c.Before.Config, c.After.Config) {
		rule, isRule := e.After.(zone.Rule)
		phase := zone.Phase(e.Object.Name)
		// An insertion would renumber the rules of earlier changes.
		appended := isRule && e.Before == nil && e.To >= len(c.Before.Config.Rulesets[phase])
		if !appended || (rule.Action != zone.ActionBlock && rule.Action != zone.ActionRateLimit) {
			return nil
		}
		s.rules = append(s.rules, decision.RuleName(&rules.Rule{Phase: phase, Index: e.To}))
	}
	return &s
}

// timeoutStatuses includes the 503 of a pool whose origins were ejected for timing out.
var timeoutStatuses = []int{
	http.StatusRequestTimeout, StatusAbandoned, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
}

// explains reports whether the change can have caused the last failure of r directly.
func (s swap) explains(r *run) bool {
	switch {
	case s.narrow == nil:
		return true
	case s.narrow.timeouts:
		return !r.byRule && slices.Contains(timeoutStatuses, r.status)
	}
	return slices.Contains(s.narrow.rules, r.cause)
}

// hasRoomFor counts narrow changes apart, so that a series of them cannot displace the others.
func (s *streak) hasRoomFor(c swap) bool {
	narrow := 0
	for _, other := range s.changes {
		if other.narrow != nil {
			narrow++
		}
	}
	if c.narrow != nil {
		return narrow < maxNarrow
	}
	return len(s.changes)-narrow < problem.MaxSwaps
}

// suspects returns the changes to name for the failures of a host, newest first.
func (s *streak) suspects(host string) []swap {
	all := slices.DeleteFunc(slices.Clone(s.changes), func(c swap) bool { return c.spares(host) })
	var named []swap
	for _, c := range all {
		if c.explains(&s.run) && (named == nil || !c.tested) {
			named = append(named, c)
		}
	}
	if named == nil { // a blocked request can make others fail at the origin
		named = all
	}
	return named[:min(len(named), problem.MaxSwaps)]
}
