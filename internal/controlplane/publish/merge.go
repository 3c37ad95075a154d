package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// merged is the live version with some changes applied.
type merged struct {
	target
	zones   map[zone.ID]*mergedZone
	sources []model.ZoneSource
	served  bool // if it was replayed: some node has connected
}

// mergedZone is one zone of merged.
type mergedZone struct {
	changes []*change.Change
	next    *zone.Zone // nil if the zone is removed, or comes from an earlier version
	draft   *zone.Zone // the saved zone with the same changes, if they are saved too
	earlier *snapshot.Snapshot
	from    uint64 // the version that a rollback restores, at least in part
	// newSource means that the descriptions and disabled objects must be recorded from draft.
	newSource bool
}

// merge applies changes in order to the live version, and sets their resolved content. It leaves out
// those that conflict. If the result is invalid, it returns both it and a *ProblemsError.
func (m *merger) merge(ctx context.Context, saved *build.Saved, changes []*change.Change) (*merged, verdicts, error) {
	mg := &merged{zones: map[zone.ID]*mergedZone{}}
	mg.Saved = saved
	left, waiting := verdicts{}, map[zone.ID]bool{}
	for _, c := range changes {
		waits := slices.ContainsFunc(c.Zones, func(z change.ZoneRef) bool { return waiting[z.ID] })
		follows := slices.ContainsFunc(c.Zones, func(z change.ZoneRef) bool { return mg.zones[z.ID] != nil })
		var err error
		if !waits {
			err = m.add(ctx, mg, c)
		}
		why, refused := errors.AsType[*change.Reason](err)
		switch {
		case waits, refused && follows: // the earlier change may yet fail
			left[c] = nil
			for _, z := range c.Zones {
				waiting[z.ID] = true
			}
		case refused:
			left[c] = why
		case err != nil:
			return nil, nil, fmt.Errorf("change %s: %w", c.ID, err)
		}
	}
	if len(mg.changes) == 0 {
		return mg, left, nil
	}
	return mg, left, m.build(ctx, mg)
}

// add applies one change to mg, or leaves mg as it is and returns an error.
func (m *merger) add(ctx context.Context, mg *merged, c *change.Change) error {
	if len(c.Content.Zones) != len(c.Zones) {
		return change.Because(change.CodeConflict, "its content is missing")
	}
	zones := make([]*mergedZone, len(c.Zones))
	for i, ref := range c.Zones {
		z := &mergedZone{next: model.ZoneIn(mg.Old, ref.ID), draft: mg.Find(ref.ID).Zone}
		if before := mg.zones[ref.ID]; before != nil {
			*z = *before
		}
		z.changes, zones[i] = append(slices.Clip(z.changes), c), z
		content := &c.Content.Zones[i]
		var err error
		switch excluded := mg.Excluded[ref.ID]; {
		case c.Kind == change.KindRollback:
			err = m.rollBack(ctx, z, ref, content)
		case !slices.Contains([]string{"", ref.Workspace}, mg.Find(ref.ID).Workspace):
			err = change.Because(change.CodeConflict, "zone %s was transferred to another workspace", ref.Name)
		case content.Remove && z.draft != nil:
			err = change.Because(change.CodeConflict, "zone %s was restored while its removal was waiting", ref.Name)
		case content.Remove:
			z.next = nil
		case excluded != nil:
			err = invalid(c, []model.Problem{excluded.Problem})
		case z.draft == nil:
			err = change.Because(change.CodeConflict, "zone %s was deleted while the change was waiting", ref.Name)
		case c.Author.Key != nil:
			err = z.runUpdate(ref, content, c.Author.Key)
		case c.Kind == change.KindOps:
			err = z.runOps(ref, content)
		case c.Kind == change.KindRevert:
			err = m.revert(ctx, mg, z, ref, content)
		case !awaited(c) && z.discarded(content.Edits):
			err = change.Because(change.CodeConflict, "an edit of zone %s was discarded while the change was waiting; its other edits are still saved", ref.Name)
		default:
			err = z.applyEdits(ref, content)
		}
		if err != nil {
			return err
		}
		if content.Audit = nil; len(content.Saves) > 0 {
			content.Audit = new(m.savesEntry(c, ref, content.Saves))
		}
	}
	for i, ref := range c.Zones {
		mg.zones[ref.ID] = zones[i]
	}
	mg.changes, mg.sources = append(mg.changes, c), append(mg.sources, c.Content.Sources...)
	return nil
}

// live returns the items of the zone as the changes so far leave it. A new zone starts empty.
func (z *mergedZone) live(ref change.ZoneRef) *change.Items {
	return change.ItemsOf(cmp.Or(z.next, &zone.Zone{ID: ref.ID, Name: ref.Name}))
}

// discarded reports whether the saved zone is back at the old value of an edit.
func (z *mergedZone) discarded(edits []change.Edit) bool {
	draft := change.ItemsOf(z.draft)
	return slices.ContainsFunc(edits, func(e change.Edit) bool {
		saved, err := draft.Get(e.Item)
		return err == nil && e.ServesAs(saved, e.Before)
	})
}

// applyEdits applies the edits that were pending when an apply was requested.
func (z *mergedZone) applyEdits(ref change.ZoneRef, content *change.ZoneContent) error {
	if z.next == nil && !content.Add {
		return change.Because(change.CodeConflict, "zone %s was removed while the change was waiting", ref.Name)
	}
	live := z.live(ref)
	edits, conflict, err := change.Fit(content.Edits, live, change.Edit.Rebase)
	if conflict != nil {
		return change.Because(change.CodeConflict, "%s was changed while this change was waiting; review the plan and apply again", conflict)
	}
	if err == nil {
		z.next, err = live.With(edits)
	}
	if err != nil {
		return err
	}
	// Usually the result is the saved zone, whose validation is cached.
	rest, err := change.Between(z.next.Served(), z.draft.Served())
	if len(rest) == 0 {
		z.next = z.draft
	}
	return err
}

// runOps runs operations on the live zone, and on the saved zone unless that would lose a draft.
func (z *mergedZone) runOps(ref change.ZoneRef, content *change.ZoneContent) (err error) {
	live, draft := z.live(ref), change.ItemsOf(z.draft)
	edits, err := change.Resolve(content.Ops, live)
	if err != nil {
		return err
	}
	var conflict *change.Item
	if content.Saves, conflict, err = change.Fit(edits, draft, change.Edit.Rebase); conflict != nil {
		return change.Because(change.CodeDraft, "%s has a saved edit that is unpublished or was rolled back; "+
			"publish it with gdn apply, or drop it with gdn discard %s", conflict, ref.Name)
	}
	content.Add = z.next == nil
	content.Edits = slices.DeleteFunc(edits, func(e change.Edit) bool { return e.Before.Equal(e.After) })
	return cmp.Or(err, z.advance(live, draft, content.Edits, content.Saves))
}

func (z *mergedZone) advance(live, draft *change.Items, edits, saves []change.Edit) (err error) {
	z.newSource = z.newSource || z.next == nil || slices.ContainsFunc(edits, func(e change.Edit) bool { return !e.IsRecords() })
	if z.next, err = live.With(edits); err == nil {
		z.draft, err = draft.With(saves)
	}
	return err
}

// revert applies the inverse of an earlier change to the live zone, and to the items of the saved
// zone that have no conflicting draft.
func (m *merger) revert(ctx context.Context, mg *merged, z *mergedZone, ref change.ZoneRef, content *change.ZoneContent) error {
	if z.next == nil {
		return change.Because(change.CodeConflict, "zone %s is not published", ref.Name)
	}
	live, draft := z.live(ref), change.ItemsOf(z.draft)
	edits, conflict, err := change.Fit(content.Edits, live, change.Edit.Merge)
	if conflict != nil {
		return change.Because(change.CodeConflict, "a later change has replaced %s; revert that change first, or edit the zone", conflict)
	}
	if err != nil {
		return err
	}
	reverted, err := live.With(edits)
	if err == nil { // the saved zone gets its descriptions and disabled objects back
		reverted, _, err = build.SavedForm(ctx, m.store, reverted.Served(), mg.Live.Version)
	}
	restored, saves := change.ItemsOf(reverted), slices.Clone(edits)
	for i := 0; err == nil && i < len(saves); i++ {
		saves[i].After, err = restored.Get(saves[i].Item)
	}
	if err == nil {
		content.Saves, _, err = change.Fit(saves, draft, change.Edit.Merge)
	}
	return cmp.Or(err, z.advance(live, draft, edits, content.Saves))
}

// rollBack takes the zone from an earlier version. If only one version is to be undone and the zone
// has changed since, it undoes those of its edits that nothing has replaced.
func (m *merger) rollBack(ctx context.Context, z *mergedZone, ref change.ZoneRef, content *change.ZoneContent) error {
	if content.Base != "" && content.Base != change.ZoneHash(z.next) {
		return change.Because(change.CodeConflict, "zone %s was changed while the rollback was waiting", ref.Name)
	}
	from, err := m.open(ctx, content.From)
	if err != nil {
		return err
	}
	z.from = content.From
	if content.Undoes != 0 {
		undone, err := m.open(ctx, content.Undoes)
		if err != nil {
			return err
		}
		if after := undone.Zone(ref.ID); change.ZoneHash(after) != change.ZoneHash(z.next) {
			return z.undo(ref, from.Zone(ref.ID), after)
		}
	}
	z.next, z.earlier = nil, from
	return nil
}

// undo reverses the edits from before to after where it can. Either may be nil.
func (z *mergedZone) undo(ref change.ZoneRef, before, after *zone.Zone) error {
	if z.next == nil {
		return nil // the zone has been removed since
	}
	edits, err := change.Between(after, before)
	live := z.live(ref)
	if err == nil {
		edits, _, err = change.Fit(edits, live, change.Edit.Merge)
	}
	if err == nil {
		z.next, err = live.With(edits)
	}
	z.newSource = z.draft != nil
	return err
}

// open returns a stored version. One that is gone is a reason to refuse the change.
func (m *merger) open(ctx context.Context, version uint64) (*snapshot.Snapshot, error) {
	v, err := m.versions.OpenVersion(ctx, version)
	if gone, ok := errors.AsType[*model.TargetError](err); ok {
		return nil, change.Because(gone.Code, "%v", gone)
	}
	return v.Snap, err
}

// build validates the merged zones together with all other live ones, and computes the plan.
func (m *merger) build(ctx context.Context, mg *merged) (err error) {
	rows := *mg.Saved
	rows.Zones = slices.Clone(rows.Zones)
	src := snapshot.Sources{Owners: map[zone.ID]string{}}
	maps.Copy(src.Owners, rows.Deleted)
	sel := &build.Selection{Ids: map[zone.ID]string{}}
	for _, c := range mg.changes {
		for _, ref := range c.Zones {
			z := mg.zones[ref.ID]
			at, isSaved := rows.Index(ref.ID)
			switch src.Owners[ref.ID] = ref.Workspace; {
			case z.earlier != nil:
				if src.Earlier == nil {
					src.Earlier = map[zone.ID]*snapshot.Snapshot{}
				}
				src.Earlier[ref.ID] = z.earlier
				continue
			case z.next == nil && c.Kind == change.KindRollback:
				continue
			case z.next == nil:
			case !isSaved:
				rows.Zones = slices.Insert(rows.Zones, at, snapshot.ZoneInput{Workspace: ref.Workspace, Zone: z.next})
			default:
				if ceilings := rows.Zones[at].Zone.Ceilings; z.next.Ceilings != ceilings {
					z.next = new(*z.next)
					z.next.Ceilings = ceilings
				}
				rows.Zones[at].Zone = z.next
			}
			sel.Ids[ref.ID] = ref.Workspace
		}
	}
	src.Saved = sel.Includes
	pre, err := m.builder.PreviewFrom(ctx, &rows, src)
	if err != nil {
		return err
	}
	pre.Saved = mg.Saved
	mg.Preview, mg.restoredFrom = pre, map[zone.ID]uint64{}
	for id, z := range mg.zones {
		mg.restoredFrom[id] = z.from
		if served := mg.Snap.Zone(id); z.newSource && served != nil {
			source, err := build.SourceOf(build.WithCurrentSources(served, z.draft), served)
			if err != nil {
				return err
			}
			mg.sources = append(mg.sources, source)
		}
	}
	return nil
}
