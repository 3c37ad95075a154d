package dnsupdate

import (
	"slices"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxCombinedRecords limits the old and the new records of a combined change. Its audit entry must list
// them all, and its updates must fit in the log if they are separated.
const maxCombinedRecords = 20

// Combine joins the updates of one client into fewer entries, each with the ID of its first update.
// changes holds the change of each entry, and z is the zone before them.
//
// It joins only updates of a single name that no earlier entry has. The order of each name's updates
// thus stays the same, and Separate can find the updates again.
func Combine(z *zone.Zone, entries zonedns.Entries, changes []*change.Change) (combined zonedns.Entries) {
	type client struct {
		key     zonedns.Stamp
		address string
	}
	type group struct{ index, records int }
	groups := map[client]*group{}
	seen := Names{}
	for i, e := range entries {
		hasOtherName := func(edit zonedns.Edit) bool { return edit.Name != e.Edits[0].Name }
		staysAlone := seen.HasAny(e.Edits) || slices.ContainsFunc(e.Edits, hasOtherName)
		seen.Add(e.Edits)
		if staysAlone {
			combined = append(combined, e)
			continue
		}
		from := client{e.Key, changes[i].Author.From}
		records := affectedRecords(z, e.Edits)
		g := groups[from]
		if g == nil || g.records+records > maxCombinedRecords {
			groups[from] = &group{index: len(combined), records: records}
			combined = append(combined, e)
			continue
		}
		g.records += records
		first := &combined[g.index]
		first.Edits = slices.Concat(first.Edits, e.Edits)
		first.Combined = true
	}
	return combined
}

// affectedRecords returns the most records that the edited sets have, before or after the edits.
func affectedRecords(z *zone.Zone, edits []zonedns.Edit) (n int) {
	for _, e := range edits {
		old, _ := change.ItemsOf(z).Get(setOf(e)) // only objects can fail
		if change.Action(e.Action) == change.Add {
			n += len(old.Records) + len(e.Contents)
		} else {
			n += max(len(old.Records), len(e.Contents), 1)
		}
	}
	return n
}

// refusedTogether reports whether the change of a combined entry has failed for a reason that may
// apply to only some of its updates.
func (o Outcomes) refusedTogether(e zonedns.Entry) bool {
	c := o[e.Change()]
	if !e.Combined || c == nil || c.State != change.Failed || c.Reason == nil {
		return false
	}
	appliesToAll := slices.Contains([]string{change.CodeRevoked, change.CodeConflict, change.CodeHistoryLost}, c.Reason.Code)
	return !appliesToAll && c.Superseded == nil
}

// maxSeparated limits the entries that are separated at once, because their updates take more room in
// the log. The others get their turn when they fail again.
const maxSeparated = 4

// Separate replaces combined entries that were refused with one entry for each update, so that only
// the faulty updates are withdrawn. The new entries have no ID.
func (o Outcomes) Separate(entries zonedns.Entries) (apart zonedns.Entries) {
	separated := 0
	for _, e := range entries {
		if separated == maxSeparated || !o.refusedTogether(e) {
			apart = append(apart, e)
			continue
		}
		separated++
		for i, edit := range e.Edits {
			if i == 0 || edit.Name != e.Edits[i-1].Name {
				apart = append(apart, zonedns.Entry{Key: e.Key})
			}
			update := &apart[len(apart)-1]
			update.Edits = append(update.Edits, edit)
		}
	}
	return apart
}
