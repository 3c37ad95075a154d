package undo

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
)

// The explanation of a conflict names up to maxNamedChanges later changes, which it looks for in up to
// maxTracedItems items.
const (
	maxNamedChanges = 5
	maxTracedItems  = 20
)

// explainConflict names the later changes that keep the revert c of t from fitting, and the commands
// that undo them. It returns nil if it cannot tell, and the queue's own reason then stands.
func (s *Undo) explainConflict(ctx context.Context, p model.Principal, t *target, c *change.Change) *change.Reason {
	current, err := s.openLive(ctx)
	if err != nil || current.Snap == nil {
		return nil
	}
	var k conflict
	for i, ref := range c.Zones {
		live := current.Snap.Zone(ref.ID)
		if live == nil {
			continue
		}
		for _, inverse := range c.Content.Zones[i].Obstacles(live) {
			value, _ := change.ItemsOf(live).Get(inverse.Item) // Obstacles has read it
			if k.items == 0 {
				k.zone, k.item, k.removesZone = ref.Name, change.ConflictOf(inverse, value), c.Content.Zones[i].Remove
				k.cause, k.repair = change.CauseOfConflict(inverse, value), change.RepairAdvice(ref.Name, inverse.Item)
			}
			k.items++
			if k.incomplete || k.items > maxTracedItems {
				k.incomplete = true
				break
			}
			later, err := s.laterWrites(ctx, p, t, ref, inverse, value)
			if err != nil {
				return nil
			}
			k.add(later)
		}
	}
	if k.items == 0 {
		return nil
	}
	return k.reason(p, t, s.rollbackAdvice(ctx, t))
}

// A conflict is what stands in the way of a revert.
type conflict struct {
	// These fields describe the first item that does not fit.
	zone          zone.Name
	item          string // or its field or rule
	cause, repair string
	removesZone   bool

	items      int
	later      []*target // the changes to undo first
	incomplete bool      // undoing them would not be enough
}

// add adds the later changes of one item, which are nil if they are unknown.
func (k *conflict) add(later []*target) {
	for _, l := range later {
		if !slices.ContainsFunc(k.later, func(known *target) bool { return known.ID == l.ID }) {
			k.later = append(k.later, l)
		}
	}
	k.incomplete = k.incomplete || later == nil || len(k.later) > maxNamedChanges
}

// reason describes the conflict. rollback is the result of rollbackAdvice.
func (k *conflict) reason(p model.Principal, t *target, rollback []remedy.Way) *change.Reason {
	offer := func(why *change.Reason, repair string, more ...remedy.Way) *change.Reason {
		return change.WithWays(why, slices.Concat([]remedy.Way{{Text: repair}}, more, rollback)...)
	}
	if k.removesZone {
		why := change.Because(change.CodeConflict, "undoing %s would remove zone %s, but a later change has edited its %s", shortid.Of(t.ID), k.zone, k.item)
		return change.WithFix(why, "gdn site rm and gdn record rm remove single sites and records")
	}
	if len(k.later) == 0 {
		why := change.Because(change.CodeConflict, "change %s cannot be undone as a whole, because a later change %s", shortid.Of(t.ID), k.cause)
		return offer(why, fmt.Sprintf("%s, or find that change with gdn history --zone %s", k.repair, k.zone))
	}
	cause := fmt.Sprintf("change %s cannot be undone as a whole, because %s by %s %s", shortid.Of(t.ID), shortid.Of(k.later[0].ID), k.later[0].Author.Label(), k.cause)
	if k.incomplete {
		return offer(change.Because(change.CodeConflict, "%s, and other changes are in the way too", cause), k.repair)
	}
	slices.SortStableFunc(k.later, func(a, b *target) int { return cmp.Compare(b.Version, a.Version) })
	why := change.Because(change.CodeConflict, "%s", cause)
	var commands []string
	for _, l := range k.later {
		isVersion := l.wholeVersion != 0
		if publish.MayRevert(p, l.Change) != nil || (isVersion && model.IsTenant(p)) {
			return offer(why, k.repair+", or ask an operator to undo that first")
		}
		commands = append(commands, remedy.Line("undo", shortid.Of(l.ID)))
	}
	commands = append(commands, remedy.Line("undo", shortid.Of(t.ID)))
	return offer(why, k.repair, remedy.UndoLater.By(commands...))
}

// laterWrites opens up to maxTracedVersions versions of a zone, and follows an item through up to
// maxTracedWrites changes.
const (
	maxTracedVersions = 64
	maxTracedWrites   = 20
)

// laterWrites returns the changes after t, newest first, that must be undone before an inverse edit
// fits the item, which has the given value. It returns nil if it cannot find them all.
func (s *Undo) laterWrites(ctx context.Context, p model.Principal, t *target, ref change.ZoneRef, inverse change.Edit, value change.Value) ([]*target, error) {
	var later []write
	current, err := s.openLive(ctx)
	if err != nil {
		return nil, err
	}
	version := current.Row.Version
	for range maxTracedVersions {
		// This skips the versions that a rollback of the zone has undone.
		last, err := build.LastEdit(ctx, s.store, []zone.ID{ref.ID}, version)
		if err != nil || last.Version == 0 {
			return nil, err
		}
		writers, err := s.changesOf(ctx, p, ref, last)
		if err != nil {
			return nil, err
		}
		for _, w := range writers {
			e, writes := w.EditOf(ref.ID, inverse.Item)
			// An undo and the change that it undid cancel out.
			cancelsOut := w.Undone || (w.Kind == change.KindRevert && !w.Redo)
			if !writes || cancelsOut || w.ID == t.ID || !e.ServesAs(e.After, value) {
				continue
			}
			later = append(later, write{w, change.Inverse([]change.Edit{e})[0]})
			value = e.Before
			if inverse.Fits(value) {
				return inTheWay(inverse, later), nil
			}
		}
		if len(later) >= maxTracedWrites {
			break
		}
		version = last.ParentVersion
	}
	return nil, nil
}

// A write is a later change, with the edit that undoes it in one item.
type write struct {
	by      *target
	inverse change.Edit
}

// inTheWay leaves out the writes that only edit other fields or members. They are consecutive and newest
// first, and undoing all of them makes inverse fit.
func inTheWay(inverse change.Edit, writes []write) (needed []*target) {
	value := writes[0].inverse.Before
	for i, w := range writes {
		if canUndo(value, writes[i+1:], inverse) {
			continue
		}
		needed = append(needed, w.by)
		if undone, ok := w.inverse.Merge(value); ok {
			value = undone.After
		}
	}
	return needed
}

// canUndo reports whether inverse fits value after undoing those of the writes that can be undone.
func canUndo(value change.Value, writes []write, inverse change.Edit) bool {
	for _, w := range writes {
		if undone, ok := w.inverse.Merge(value); ok {
			value = undone.After
		}
	}
	return inverse.Fits(value)
}

// changesOf returns what changed a zone in a version, newest first, as p may see it.
func (s *Undo) changesOf(ctx context.Context, p model.Principal, ref change.ZoneRef, v model.ZoneVersion) (found []*target, err error) {
	changes, err := s.queue.List(ctx, change.Filter{Version: v.Version, Zones: []string{string(ref.ID)}}, model.Page{Limit: model.MaxPage})
	if err != nil {
		return nil, err
	}
	for _, c := range changes {
		if !c.HadEffect() || !c.Touches(ref.ID) || !c.VisibleTo(p) {
			continue
		}
		w, err := s.find(ctx, p, c.ID)
		if err != nil {
			return nil, err
		}
		found = append(found, w)
	}
	if len(found) > 0 {
		return found, nil
	}
	whole := &change.Change{ID: idOf(change.Publication{To: v.Version})}
	whole.Version = v.Version
	whole.Author.Email = v.CreatedBy
	if model.IsTenant(p) {
		whole.Author.Email = "an operator"
	}
	err = s.addDifference(ctx, whole, v.ParentVersion, v.Version)
	return []*target{{ChangeView: publish.ChangeView{Change: whole}, wholeVersion: v.Version}}, err
}
