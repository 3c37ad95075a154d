package traffic

import (
	"net/netip"
	"slices"

	"github.com/guardyn-edge/guardyn/edge/internal/decision"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/internal/config/zonediff"
	"github.com/guardyn-edge/guardyn/internal/protocol/problem"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
)

// A warning normally names the last change before the failures. Some changes are narrow: they can cause
// only some failures. Suppose that v4 moves a site, v5 blocks /.git, v6 bans an address and v7 shortens a
// timeout. A 504 then names v7, a failure of that address v6, a 403 from the new rule v5, and a 500 v4.

// symptoms holds the failures that a narrow change can cause.
type symptoms struct {
	ofOptions settings.Symptom
	rules     []string       // the names of the rules that can turn other requests away
	clients   []netip.Prefix // those that have joined or left a list
}

// symptoms returns nil if c can cause any failure.
func (c Change) symptoms() *symptoms {
	was, now := c.Before.Config, c.After.Config
	var s symptoms
	for _, o := range c.Edits() {
		s.ofOptions |= o.SymptomsIn(now)
	}
	if s.ofOptions == settings.AnySymptom || len(c.movedNames()) > 0 {
		return nil
	}
	for _, e := range zonediff.Between(was, now) {
		rule, isRule := e.After.(zone.Rule)
		phase := zone.Phase(e.Object.Name)
		// An insertion would renumber the rules of earlier changes.
		appended := isRule && e.Before == nil && e.To >= len(was.Rulesets[phase])
		switch {
		case e.Row != nil, e.Object.Kind == zonediff.Records: // see above
		case e.Object.Kind == zonediff.List: // see below
		case appended && turnsAway(&rule):
			s.addRule(phase, e.To)
		default:
			return nil
		}
	}
	for phase, list := range now.Rulesets {
		for i, rule := range list {
			if !usesEditedList(&rule, was, now) {
				continue
			}
			switch moved := movedClients(&rule, was, now); {
			case moved != nil:
				s.clients = append(s.clients, moved...)
			case turnsAway(&rule):
				s.addRule(phase, i)
			default:
				return nil
			}
		}
	}
	return &s
}

func turnsAway(r *zone.Rule) bool {
	return r.Action == zone.ActionBlock || r.Action == zone.ActionRateLimit
}

func (s *symptoms) addRule(phase zone.Phase, index int) {
	s.rules = append(s.rules, decision.RuleName(&rules.Rule{Phase: phase, Index: index}))
}

// explains reports whether the change can have caused a failure directly.
func (s swap) explains(e *ending) bool {
	switch {
	case s.narrow == nil, hasClient(s.narrow.clients, e.address):
		return true
	case e.ByRule:
		return slices.Contains(s.narrow.rules, e.Cause)
	}
	return s.narrow.ofOptions.Any(e.symptom)
}

// suspects returns the changes to name for a failure, newest first. tested is Row.Tested of its kind.
// Besides the last change that explains it, those are the earlier ones that no such request had tested.
func (f *followUp) suspects(tested uint64, e *ending) (named [problem.MaxSwaps]problem.Swap) {
	var direct, indirect []problem.Swap
	var later uint64 // the changes so far, as bits
	for _, c := range f.changes {
		later |= c.bit
		age := e.At.Sub(c.at)
		isFollowed := age < followTime || (tested&later == 0 && age < longestFollow)
		switch {
		case c.spares(e.kind.Host), !isFollowed:
		case !c.explains(e):
			indirect = append(indirect, c.Swap)
		case direct == nil:
			// Successes since this change do not clear an earlier one, because only some requests may fail.
			direct, later = append(direct, c.Swap), 0
		case tested&later == 0:
			direct = append(direct, c.Swap)
		}
	}
	if direct == nil && !e.ByRule { // a blocked request can make others fail at the origin
		direct = indirect
	}
	copy(named[:], direct)
	return named
}
