package build

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Nodes run the logged updates on whichever version they serve. A rollback runs the folded ones on its
// target in the same way, so that the time of the fold does not matter:
//
//	v1  pool A .1
//	v2  pool A .1 .66      a mistake
//	v3  pool A .1 .66 .2   the fold of "add .2"
//	v4  pool A .1 .2       the rollback to v1
//
// If the updates are too many or no longer stored, each set that a key wrote last keeps its live value.

// maxRepeatedUpdates limits the updates that a rollback reads, because an emergency must not wait long.
const maxRepeatedUpdates = 10_000

// keepUpdates is the part of KeepCurrent for records.
func (s *Builder) keepUpdates(ctx context.Context, live, target *snapshot.Snapshot, ids []zone.ID) (*snapshot.Snapshot, []snapshot.Problem, error) {
	written, err := s.updates.DynamicSets(ctx, live, ids, target.Meta().Version)
	if err != nil {
		return nil, nil, err
	}
	updates, err := s.updatesAfter(ctx, ids, target.Meta().Version)
	if err != nil {
		return nil, nil, err
	}
	var k kept
	for _, id := range ids {
		now, earlier := change.ItemsOf(live.Zone(id)), change.ItemsOf(target.Zone(id))
		values := map[change.Item][]zone.Record{}
		for set, history := range writesOf(updates[id]) {
			values[set] = repeat(history, recordsIn(earlier, set), recordsIn(now, set))
		}
		for _, set := range written[id] {
			if _, isRepeated := values[set]; !isRepeated {
				values[set] = recordsIn(now, set)
			}
		}
		if err := k.addSets(target.Zone(id), values); err != nil {
			return nil, nil, err
		}
	}
	next, warnings := k.applyTo(target, s.clock.Now(), snapshot.Problem{
		Code: codeDynamicLost, Message: "The records of dynamic updates are rolled back too, because the earlier zone would be invalid with them.",
	})
	return next, warnings, nil
}

// updatesAfter returns all updates of the zones that were folded after a version, or none.
func (s *Builder) updatesAfter(ctx context.Context, ids []zone.ID, version uint64) (map[zone.ID][]*change.Change, error) {
	row, err := s.store.SnapshotByVersion(ctx, version)
	if err != nil {
		return nil, err
	}
	updates, err := s.folds.UpdatesAfter(ctx, ids, version, maxRepeatedUpdates)
	if err != nil || len(updates) == 0 {
		return nil, err
	}
	// The target itself can be much older than all that followed it.
	if following, err := s.store.SnapshotByVersion(ctx, version+1); err == nil {
		row = following
	}
	if s.clock.Now().Sub(row.CreatedAt) > change.Retention { // the first ones may have been pruned
		return nil, nil
	}
	return byZone(updates), nil
}

func recordsIn(z *change.Items, set change.Item) []zone.Record {
	value, _ := z.Get(set) // only objects can fail
	return value.Records
}

// A write is what one update did to one record set.
type write struct {
	ops           []change.Op
	before, after []zone.Record
	undone        bool
}

func writesOf(updates []*change.Change) map[change.Item][]write {
	writes := map[change.Item][]write{}
	for _, c := range updates {
		content := c.Content.Zones[0]
		ops := map[change.Item][]change.Op{}
		for _, op := range content.Ops {
			ops[op.Item] = append(ops[op.Item], op)
		}
		for _, e := range content.Edits {
			writes[e.Item] = append(writes[e.Item], write{ops[e.Item], e.Before.Records, e.After.Records, c.Undone})
		}
	}
	return writes
}

// holdsIn reports whether a set still has what w added, and lacks what it removed.
func (w write) holdsIn(set []zone.Record) bool {
	added, removed := change.Except(w.after, w.before), change.Except(w.before, w.after)
	return len(change.Except(added, set)) == 0 && len(change.Except(removed, set)) == len(removed)
}

// repeat runs the writes of a set on its value in the rollback's target.
func repeat(history []write, target, live []zone.Record) []zone.Record {
	// A change stays marked as undone when its undo is undone.
	stands := func(w write) bool { return !w.undone || slices.Equal(w.after, live) }
	value := target
	for i, w := range history {
		if !stands(w) {
			continue
		}
		if len(w.after) > 0 && !change.CanJoin(value) {
			value = nil
		}
		value = change.RunOn(value, w.ops)

		// Between this write and the next, a person may have replaced what updates wrote. That does not return.
		later := live
		if slices.ContainsFunc(history[i+1:], stands) {
			later = history[i+1].before
		}
		dropped := change.Except(change.Except(value, target), later)
		value = change.Except(value, dropped)
		switch {
		case w.holdsIn(later):
		case change.CanJoin(target):
			value = change.Union(target, value)
		default:
			value = target
		}
	}
	return value
}

// addSets gives some record sets of target other values.
func (k *kept) addSets(target *zone.Zone, values map[change.Item][]zone.Record) error {
	earlier := change.ItemsOf(target)
	isRestored := func(rival change.Item) bool {
		value, isKept := values[rival]
		return !isKept || len(value) > 0
	}
	byName := func(a, b change.Item) int { return strings.Compare(change.KeyOf(a), change.KeyOf(b)) }
	var edits []change.Edit
	for _, set := range slices.SortedFunc(maps.Keys(values), byName) {
		value := values[set]
		switch {
		case slices.Equal(value, recordsIn(earlier, set)):
		case len(value) > 0 && slices.ContainsFunc(earlier.Rivals(set), isRestored):
			k.warnings = append(k.warnings, snapshot.Problem{
				Zone: target.Name, ID: target.ID, Object: set.String(), Code: codeDynamicLost,
				Message: "A dynamic update wrote it, but it is removed, because a CNAME cannot share its name with other records.",
			})
		default:
			edits = append(edits, change.Edit{Item: set, After: change.Value{Records: value}})
		}
	}
	if edits == nil {
		return nil
	}
	next, err := earlier.With(edits)
	k.zones = append(k.zones, snapshot.ZoneInput{Zone: next})
	k.warnings = append(k.warnings, snapshot.Problem{
		Zone: target.Name, ID: target.ID, Code: CodeDynamicKept,
		Message: fmt.Sprintf("The dynamic updates of %s stay. To undo one, pass its ID from gdn change list --zone %s to gdn undo.", nameSets(edits), target.Name),
	})
	return err
}

func nameSets(edits []change.Edit) string {
	const shown = 3
	var names []string
	for _, e := range edits {
		names = append(names, e.Name+" "+e.Type.String())
	}
	return plural.FirstNames(names, shown)
}
