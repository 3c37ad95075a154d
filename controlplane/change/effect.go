package change

import (
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// InEffect counts the edits of c that live has and lacks. Adding or removing a zone counts as one.
// The content of c must be loaded.
func (c *Change) InEffect(live *snapshot.Snapshot) (has, lacks int, err error) {
	count := func(inEffect bool) {
		if inEffect {
			has++
		} else {
			lacks++
		}
	}
	for i, content := range c.Content.Zones {
		z := model.ZoneIn(live, c.Zones[i].ID)
		if content.Add || content.Remove || z == nil {
			count(content.Remove == (z == nil))
			continue
		}
		for _, e := range content.Edits {
			fields, err := FieldsOf(e)
			if err != nil {
				return 0, 0, err
			}
			// An item counts once, or on both sides if only some of its fields are live.
			states := fields.StatesIn(z)
			if slices.Contains(states, zonediff.Live) {
				has++
			}
			if len(states) > 0 && slices.Min(states) != zonediff.Live {
				lacks++
			}
		}
	}
	return has, lacks, nil
}

// StateOf returns the state of the edits of c in the live version. The content of c must be loaded.
func StateOf(c *Change, live *snapshot.Snapshot) (state zonediff.State, _ error) {
	for i, content := range c.Content.Zones {
		z := model.ZoneIn(live, c.Zones[i].ID)
		switch {
		case content.Add && z != nil, content.Remove && z == nil:
			return zonediff.Live, nil
		case content.Add, content.Remove:
			// The zone has been removed or added again.
		case z == nil:
			state = max(state, zonediff.Replaced)
		default:
			fields, err := FieldsOf(content.Edits...)
			if err != nil {
				return state, err
			}
			state = max(state, fields.StateIn(z))
		}
	}
	return state, nil
}

// ContentBetween returns the content of a change that turns one form of a zone into another. Either
// may be nil.
func ContentBetween(before, after *zone.Zone) (content ZoneContent, err error) {
	content.Add = before == nil && after != nil
	content.Remove = before != nil && after == nil
	content.Edits, err = Between(before, after)
	return content, err
}

// HadEffect reports whether nodes have been given c, in a trial that is open or in a live version.
func (c *Change) HadEffect() bool {
	return (c.State == Published || c.State == OnTrial) && c.Reason == nil
}

// NoteRollback records in the content of a rollback what it does to the live zones. It leaves out the
// edits of a zone that has more than MaxOps, because storing them would delay the rollback.
func (c *Change) NoteRollback(before, after *snapshot.Snapshot) error {
	for i, ref := range c.Zones {
		did, err := ContentBetween(before.Zone(ref.ID), after.Zone(ref.ID))
		if err != nil {
			return err
		}
		content := &c.Content.Zones[i]
		content.Add, content.Remove, content.Edits = did.Add, did.Remove, did.Edits
		if len(did.Edits) > MaxOps {
			content.Edits = nil
		}
	}
	return nil
}

// Inverse returns the content that undoes content, whose edits must be recorded.
func (content ZoneContent) Inverse() ZoneContent {
	return ZoneContent{Edits: Inverse(content.Edits), Add: content.Remove, Remove: content.Add}
}

// Fits reports whether e can be merged into the current value of its item. An edit without values
// requires the item to be absent.
func (e Edit) Fits(current Value) bool {
	if !e.Before.Exists() && !e.After.Exists() {
		return !current.Exists()
	}
	_, ok := e.Merge(current)
	return ok
}

// Obstacles returns the edits of a revert that do not fit the live zone. If the revert removes the zone,
// the items that it does not know are in the way too.
func (content ZoneContent) Obstacles(live *zone.Zone) []Edit {
	edits := slices.Clone(content.Edits)
	if content.Remove {
		known := map[Item]bool{}
		for _, e := range edits {
			known[e.Item] = true
		}
		all, _ := Between(nil, live) // the zone has been published, so it can be encoded
		for _, e := range all {
			if !known[e.Item] {
				edits = append(edits, Edit{Item: e.Item})
			}
		}
	}
	items := ItemsOf(live)
	return slices.DeleteFunc(edits, func(e Edit) bool {
		current, err := items.Get(e.Item)
		return err != nil || e.Fits(current)
	})
}

// EditOf returns the edit that c makes to an item of a zone, if any. Its content must be loaded.
func (c *Change) EditOf(id zone.ID, item Item) (_ Edit, found bool) {
	for i, content := range c.Content.Zones {
		at := slices.IndexFunc(content.Edits, func(e Edit) bool { return e.Item == item })
		if c.Zones[i].ID == id && at >= 0 {
			return content.Edits[at], true
		}
	}
	return Edit{}, false
}
