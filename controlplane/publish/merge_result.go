package publish

import (
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/result"
	"github.com/guardyn-edge/guardyn/controlplane/review"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file gathers what the result of a publication says about its checks.

// storeNotes stores the result.Notes of each change with it.
func (mg *merged) storeNotes() {
	planned, objects := mg.planned(), mg.objectsOfZones()
	for _, c := range mg.changes {
		if c.Logged { // its check was another one, and nodes serve it already
			continue
		}
		p := result.Publication{Objects: objects, First: mg.Live == nil, Writes: c.Stranded}
		if c.IsUndo() && p.Writes == "" {
			p.Writes = mg.uncountedWrites(planned[c])
		}
		if !c.IsUrgentUndo() {
			p.Zones = slices.DeleteFunc(slices.Clone(planned[c]), func(z snapshot.ZoneChange) bool { return mg.onlyJoins(c, z.ID) })
		}
		if mg.impact != nil {
			p.Impact = mg.impactOf(c, planned[c])
		}
		c.Checks.Notes = new(result.Notes(p))
	}
}

// impactOf returns the part of the replay that concerns c.
func (mg *merged) impactOf(c *change.Change, zones []snapshot.ZoneChange) *evidence.Impact {
	isOwn := func(name string) bool {
		return slices.ContainsFunc(zones, func(z snapshot.ZoneChange) bool { return z.Name.String() == name })
	}
	isColleagues := func(host string) bool { return mg.isColleagues(c, host) }
	own := evidence.WithoutHosts(evidence.InZones(mg.impact, isOwn), func(_, host string) bool { return isColleagues(host) })
	// Nodes report for a whole zone that a host leaves its origin.
	if len(zones) == 1 && len(mg.zones[zones[0].ID].changes) > 1 && evidence.LeavesOrigin(own) {
		moved := change.MovedHosts(mg.sidesOf(zones[0].ID))
		own.Zones[0].Details.LeavesOrigin = len(slices.DeleteFunc(moved, isColleagues)) > 0 // WithoutHosts has copied the details
	}
	return own
}

// onlyJoins reports whether c edits only records in a zone that it shares. The zone's gaps, which concern
// requests, are then those of the other changes.
func (mg *merged) onlyJoins(c *change.Change, id zone.ID) bool {
	at := slices.IndexFunc(c.Zones, func(z change.ZoneRef) bool { return z.ID == id })
	return len(mg.zones[id].changes) > 1 && !slices.ContainsFunc(c.Content.Zones[at].Edits, change.Edit.AffectsHTTP)
}

// notes returns the result.Notes of a rollback that has no change.
func (t *target) notes() []change.Note {
	return result.Notes(result.Publication{Impact: t.impact, Zones: t.Plan.Zones, Objects: t.objectsOfZones(), Writes: t.uncountedWrites(t.Plan.Zones)})
}

// uncountedWrites is the evidence.WritesText of the moves that d reverts, if no count is known.
func (d *draft) uncountedWrites(zones []snapshot.ZoneChange) string {
	for _, z := range zones {
		undone, restored := d.sidesOf(z.ID)
		if moved := change.MovedHosts(restored, undone); len(moved) > 0 {
			return evidence.WritesText(moved, nil, false)
		}
	}
	return ""
}

// objectsOfZones returns a result.Publication.Objects that compares each zone once.
func (d *draft) objectsOfZones() func(plan.ZoneChange) []plan.ObjectChange {
	known := map[zone.ID][]plan.ObjectChange{}
	return func(z plan.ZoneChange) []plan.ObjectChange {
		if known[z.ID] == nil {
			known[z.ID], _ = review.Objects(d.sidesOf(z.ID)) // without them, a gap only lacks its excuses
		}
		return known[z.ID]
	}
}
