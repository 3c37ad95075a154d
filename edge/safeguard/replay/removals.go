package replay

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/edge/dns"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonelookup"
)

// removedSets returns one record of each set that the change removes from a zone that stays.
func (z *zoneRun) removedSets() (removed []zone.Record) {
	if z.change.Before == nil || z.change.After == nil || z.inherited {
		return nil
	}
	after := zonelookup.New(z.change.After.Config)
	for set := range zonelookup.New(z.change.Before.Config).Sets {
		if !slices.ContainsFunc(after.Saved(set[0].Name), func(r zone.Record) bool { return r.Type == set[0].Type }) {
			removed = append(removed, set[0])
		}
	}
	return removed
}

// putRemovedNamesFirst makes a slow node reach the queries that matter among the thousands of a large zone.
func (z *zoneRun) putRemovedNamesFirst() {
	if len(z.queries) <= minSamples {
		return
	}
	removed := map[string]bool{}
	for _, r := range z.removedSets() {
		wire, _ := rrset.AppendWire(nil, r.Name.String())
		removed[string(wire)] = true
	}
	front := 0
	for i := range z.queries {
		if wire, _ := z.queries[i].Question(); removed[string(wire)] {
			z.queries[front], z.queries[i] = z.queries[i], z.queries[front]
			front++
		}
	}
}

// reportUncheckedRemovals warns of the lost answers that had no query, if the node has dropped questions.
func (z *zoneRun) reportUncheckedRemovals(comparer *dns.Comparer) {
	if z.change.Before == nil || !traffic.DroppedQuestions(z.recorder, z.change.Before) {
		return
	}
	reported := map[string]bool{}
	for _, f := range z.effects {
		reported[f.Name] = reported[f.Name] || f.Harmful
	}
	var names []string
	for _, r := range z.removedSets() {
		name, qtype := r.Name.String(), r.Type
		if r.Proxied || r.Flattened(z.change.Before.Config.Name) {
			qtype = zone.TypeA
		}
		wire, _ := rrset.AppendWire(nil, name)
		was, now, _ := comparer.Compare(z.Before, z.After, wire, uint16(qtype))
		if was.Positive() && !now.Positive() && !reported[name] {
			names, reported[name] = append(names, name), true
		}
	}
	if names == nil {
		return
	}
	subject := names[0]
	if len(names) > 1 {
		subject += " and " + plural.Count(len(names)-1, "other name")
	}
	text := fmt.Sprintf("the removal of %s was not checked, because a node had no room for all the names in use; confirm that no client needs it", subject)
	z.out.Effects = append(z.out.Effects, evidence.DNSWarning(z.change.Name(), z.change.Name(), "removed records", text))
}
