package timeline

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// This file decides which entries are live, which are undone, and which the caller can undo. Changes
// bring their own answer to the second question.

// maxTracedBytes limits the edits that the cache holds for an entry. An entry with more counts as undone
// only after its undo, or a rollback of all zones.
const maxTracedBytes = 1 << 20

// tracesOf returns the edits between two forms of a zone, or nil if they are too large.
func tracesOf(before, after *zone.Zone) ([]change.Edit, error) {
	edits, err := change.Between(before, after)
	if err != nil || sizeOf(edits) > maxTracedBytes {
		return nil, err
	}
	return edits, nil
}

// sizeOf estimates the memory of edits in bytes.
func sizeOf(edits []change.Edit) (size int) {
	const recordBytes = 256
	for _, e := range edits {
		size += len(e.Before.Body) + len(e.After.Body) + recordBytes*(len(e.Before.Records)+len(e.After.Records))
	}
	return size
}

// judge sets Live, CanUndo and, for the entries that are not changes, Undone. They must have their
// summaries.
func (r *reader) judge(ctx context.Context, entries []*Entry) error {
	if r.ids != nil && len(entries) > 0 {
		if err := r.compareWithLive(ctx, entries); err != nil {
			return err
		}
	}
	for _, e := range entries {
		e.CanUndo = r.canUndo(e)
	}
	return nil
}

func (r *reader) compareWithLive(ctx context.Context, entries []*Entry) error {
	_, row, err := r.state.ReadLive(ctx)
	if err != nil || row == nil {
		return err
	}
	current, err := r.store.LastZoneVersion(ctx, r.ids, row.Version)
	if err != nil && !errors.Is(err, model.ErrNotFound) {
		return err
	}
	oldest := row.Version
	for _, e := range entries {
		if e.Source != FromChange {
			oldest = min(oldest, e.Version)
		}
	}
	branches, err := r.store.Branches(ctx, oldest)
	if err != nil {
		return err
	}
	inLive := ancestry(row.Version, branches)
	live, err := r.versions.OpenLive(ctx, row)
	if err != nil {
		return err
	}
	reverted := sync.OnceValues(func() (map[string]bool, error) { return r.changes.Reverted(ctx, r.ids) })
	for _, e := range entries {
		if e.State != change.Published {
			continue
		}
		if e.Source != FromChange {
			if live.Unreadable {
				e.traces = nil
			}
			e.Undone, err = isUndone(e, r.zoneOf(live.Snap), inLive, reverted)
			if err != nil {
				return err
			}
		}
		isCurrent := e.Source != FromRollback && e.Version != 0 && e.Version == current.Version
		e.Live = isCurrent && !e.Undone
	}
	return nil
}

// isUndone reports whether the live zone has none of an entry's edits, and either has all the earlier
// values or follows an undo of the entry or a rollback past it.
func isUndone(e *Entry, live *zone.Zone, inLive func(version uint64) bool, reverted func() (map[string]bool, error)) (bool, error) {
	edits, err := change.FieldsOf(e.traces...)
	if err != nil {
		return false, err
	}
	rolledBack := !inLive(e.Version)
	if e.Previous > e.Version { // a rollback to an older version
		rolledBack = inLive(e.Previous)
	}
	switch state := edits.StateIn(live); {
	case state == zonediff.Live:
		return false, nil
	case rolledBack, state == zonediff.Reversed && len(edits) > 0:
		return true, nil
	}
	ids, err := reverted()
	return ids[e.ID], err
}

// ancestry returns a function that reports whether a version is top or one of its ancestors. branches
// holds the parents of the versions that do not directly follow them.
func ancestry(top uint64, branches map[uint64]uint64) func(uint64) bool {
	type run struct{ oldest, newest uint64 }
	var runs []run
	for _, version := range slices.Backward(slices.Sorted(maps.Keys(branches))) {
		if version <= top {
			runs = append(runs, run{version, top})
			top = branches[version]
		}
	}
	runs = append(runs, run{1, top})
	return func(version uint64) bool {
		return slices.ContainsFunc(runs, func(r run) bool { return r.oldest <= version && version <= r.newest })
	}
}

// canUndo reports whether to offer an undo. The undo checks the caller's rights itself, and a later
// edit of the same field can prevent it.
func (r *reader) canUndo(e *Entry) bool {
	published := e.State == change.Published && !e.Undone && e.Version != 0
	switch {
	case e.Change == nil:
		return r.p.Operator && !e.incomparable && (published || e.State == change.OnTrial)
	case e.State == change.Queued:
		return e.Change.CanCancel(r.p)
	case e.State == change.OnTrial:
		return publish.MayChange(r.p) == nil && publish.MayWithdraw(r.p, e.Change.Change) == nil
	}
	// A listing may not have loaded the content, which matters only for a token that is limited to records.
	c := *e.Change.Change
	if c.Content == nil {
		c.Content = new(change.Content)
	}
	return published && publish.MayRevert(r.p, &c) == nil
}
