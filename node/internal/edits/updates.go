package edits

import (
	"slices"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// A RecordSet is one that differs between two versions of its zone.
type RecordSet struct {
	zonediff.Object
	Before, After *zone.Zone
}

// Keep drops the edits of the record sets that isUpdate selects, so that Revert leaves them alone. after
// is the snapshot with the edits. A zone whose earlier state would be invalid with those sets keeps none.
func (s Set) Keep(after *snapshot.Snapshot, isUpdate func(RecordSet) bool) {
	for name, e := range s {
		if e.before == nil || e.after == nil || e.before.ID != e.after.ID {
			continue
		}
		var others zonediff.Edits
		for _, edits := range e.edits.ByObject() {
			o := edits[0].Object
			if o.Kind != zonediff.Records || !isUpdate(RecordSet{o, e.before, e.after}) {
				others = append(others, edits...)
			}
		}
		if len(others) == len(e.edits) {
			continue
		}
		if len(others) == 0 {
			delete(s, name)
			continue
		}
		updated, conflicts := others.Revert(e.after)
		if len(conflicts) == 0 && e.validate(Reverted{e.after, updated}, after) == nil {
			e.before, e.edits = updated, others
		}
	}
}

// WithUpdates returns r.Held, which is behind r.Published, with the published record sets that isUpdated
// selects. Held-back edits of those sets stay reverted.
func (e *Zone) WithUpdates(r Reverted, isUpdated func(RecordSet) bool) *zone.Zone {
	if r.Held == nil || r.Published == nil || r.Held.ID != r.Published.ID {
		return r.Held
	}
	source, _ := e.edits.Revert(r.Published) // a conflicting edit keeps its published value
	// The edits lead from source to the held zone, so reverting them copies from source.
	var lacking zonediff.Edits
	for _, edits := range zonediff.OfEachObject(source, r.Held) {
		set := RecordSet{edits[0].Object, r.Held, source}
		if set.Kind == zonediff.Records && isUpdated(set) && !set.isProxied() {
			lacking = append(lacking, edits...)
		}
	}
	updated, _ := lacking.Revert(r.Held)
	// A CNAME excludes other records, whose removal may be among the edits that wait.
	clashes := namesWithClashes(updated)
	if len(clashes) > 0 {
		lacking = slices.DeleteFunc(lacking, func(e zonediff.Edit) bool { return clashes[e.Object.Name] })
		updated, _ = lacking.Revert(r.Held)
	}
	return updated
}

// isProxied reports whether the set names an origin in either version. No update can edit such a set.
func (s RecordSet) isProxied() bool {
	before, _ := s.In(s.Before).([]zone.Record)
	after, _ := s.In(s.After).([]zone.Record)
	return slices.ContainsFunc(slices.Concat(before, after), func(r zone.Record) bool { return r.Proxied })
}

// namesWithClashes returns the names below the apex that have a CNAME beside another record.
func namesWithClashes(z *zone.Zone) map[string]bool {
	clashes := map[string]bool{}
	for i := 1; i < len(z.Records); i++ {
		a, b := z.Records[i-1], z.Records[i]
		hasAlias := a.Type == zone.TypeCNAME || b.Type == zone.TypeCNAME
		if hasAlias && a.Name == b.Name && a.Name != z.Name {
			clashes[a.Name.String()] = true
		}
	}
	return clashes
}
