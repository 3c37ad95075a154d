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

// maxNarrow limits the narrow changes that a streak remembers.
const maxNarrow = 8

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

// explains reports whether the change can have caused the last failure of r directly.
func (s swap) explains(r *run) bool {
	switch {
	case s.narrow == nil, hasClient(s.narrow.clients, r.address):
		return true
	case r.byRule:
		return slices.Contains(s.narrow.rules, r.cause)
	}
	return s.narrow.ofOptions.Any(r.symptom)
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
	if named == nil && !s.byRule { // a blocked request can make others fail at the origin
		named = all
	}
	return named[:min(len(named), problem.MaxSwaps)]
}
