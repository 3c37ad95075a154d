package edits

import (
	"github.com/guardyn-edge/guardyn/internal/config/zonediff"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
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
		m := merge{later: after, signed: []*zone.Zone{e.before, e.after}}
		if len(conflicts) == 0 && m.valid(updated) {
			e.before, e.edits = updated, others
		}
	}
}
