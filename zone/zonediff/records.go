package zonediff

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/pair"
)

// A recordField is a field that the records of a set usually share.
type recordField struct {
	name string
	of   func(zone.Record) Value
	copy func(to *zone.Record, from zone.Record)
}

var recordFields = []recordField{
	{
		name: "ttl",
		of:   func(r zone.Record) Value { return r.EffectiveTTL() },
		copy: func(to *zone.Record, from zone.Record) { to.TTL, to.ZeroTTL = from.TTL, from.ZeroTTL },
	},
	{
		name: "proxied",
		of:   func(r zone.Record) Value { return r.Proxied },
		copy: func(to *zone.Record, from zone.Record) { to.Proxied = from.Proxied },
	},
}

func (e Edit) recordField() recordField {
	return recordFields[slices.IndexFunc(recordFields, func(f recordField) bool { return f.name == e.Path[1] })]
}

// recordEdits matches the records of a set by their content.
func recordEdits(at Edit) (all Edits) {
	if at.of.before != nil && at.of.after != nil {
		all = make(Edits, 0, 2) // usually, one record replaces another
	}
	byContent := func(a, b *zone.Record) int { return strings.Compare(a.Content, b.Content) }
	pair.Sorted(as[[]zone.Record](at.of.before), as[[]zone.Record](at.of.after), byContent, func(was, now *zone.Record) {
		switch {
		case was == nil:
			all = append(all, at.below(now.Content).with(nil, *now))
		case now == nil:
			all = append(all, at.below(was.Content).with(*was, nil))
		default:
			for _, f := range recordFields {
				if f.of(*was) != f.of(*now) {
					all = append(all, at.below(now.Content, f.name).with(*was, *now))
				}
			}
		}
	})
	return all
}

type recordTracker struct {
	after, later []zone.Record
	turnover
	// restored means that the change removed records, and that they are all back.
	restored bool
}

func trackRecords(of *versions, later Value) recordTracker {
	t := recordTracker{after: as[[]zone.Record](of.after), later: as[[]zone.Record](later)}
	var removed int
	t.turnover, _, removed = turnoverOf(contents(as[[]zone.Record](of.before)), contents(t.after), contents(t.later))
	t.restored = removed > 0 && t.stillRemoved == 0
	return t
}

func contents(records []zone.Record) (all []string) {
	for _, r := range records {
		all = append(all, r.Content)
	}
	return all
}

func findRecord(set []zone.Record, content string) (int, bool) {
	return slices.BinarySearchFunc(set, content, func(r zone.Record, content string) int { return strings.Compare(r.Content, content) })
}

func (t recordTracker) state(e Edit) State {
	i, present := findRecord(t.later, e.Path[0])
	switch {
	case e.Before == nil && present:
		return Live
	case e.Before == nil && t.novel > 0 && !t.restored:
		return Replaced
	case e.Before == nil, e.After == nil && present:
		return Reversed
	case e.After == nil:
		return t.ofRemoval()
	case len(t.later) == 0:
		return Replaced
	case !present: // the set keeps its TTL when its records are replaced
		i = 0
	}
	f := e.recordField()
	return compare(f.of(e.Before.(zone.Record)), f.of(e.After.(zone.Record)), f.of(t.later[i]))
}

func (t recordTracker) revert(live Edits) Value {
	set := slices.Clone(t.later)
	added := map[string]bool{}
	var restored []zone.Record
	for _, e := range live {
		switch {
		case e.Before == nil:
			added[e.Path[0]] = true
		case e.After == nil:
			restored = append(restored, t.withLaterFields(e.Before.(zone.Record)))
		default:
			t.revertField(set, e)
		}
	}
	set = slices.DeleteFunc(set, func(r zone.Record) bool { return added[r.Content] })
	set = append(set, restored...)
	slices.SortFunc(set, zone.Record.Compare)
	return listValue(set)
}

// revertField gives the earlier value to the record of e, and to those that have joined its set since.
func (t recordTracker) revertField(set []zone.Record, e Edit) {
	f, before, after := e.recordField(), e.Before.(zone.Record), e.After.(zone.Record)
	for i, r := range set {
		_, known := findRecord(t.after, r.Content)
		if r.Content == after.Content || (!known && f.of(r) == f.of(after)) {
			f.copy(&set[i], before)
		}
	}
}

// withLaterFields gives a restored record the fields that later changes have set for its whole set.
func (t recordTracker) withLaterFields(r zone.Record) zone.Record {
	if len(t.after) == 0 || len(t.later) == 0 {
		return r
	}
	for _, f := range recordFields {
		unchanged := func(later zone.Record) bool { return f.of(later) == f.of(t.after[0]) }
		if !slices.ContainsFunc(t.later, unchanged) {
			f.copy(&r, t.later[0])
		}
	}
	return r
}
