package timeline

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/publish"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file decides which entries are live, which are undone, and which the caller can undo. Changes
// bring their own answer to the second question.

// maxTracedEdits limits the edits that the cache holds for an entry. An entry with more counts as undone
// only after a rollback of all zones.
const maxTracedEdits = 32

// trace identifies an edit without holding its values.
type trace struct {
	item          change.Item
	before, after [16]byte
}

func hashOf(v change.Value) [16]byte {
	text, _ := model.Encode(v) // it was part of a snapshot
	sum := blake3.Sum256(text)
	return [16]byte(sum[:16])
}

// tracesOf returns the edits between two forms of a zone, or nil if there are too many.
func tracesOf(before, after *zone.Zone) (traces []trace, _ error) {
	edits, err := change.Between(before, after)
	if err != nil || len(edits) > maxTracedEdits {
		return nil, err
	}
	for _, e := range edits {
		traces = append(traces, trace{e.Item, hashOf(e.Before), hashOf(e.After)})
	}
	return traces, nil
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
	items := change.ItemsOf(r.zoneOf(live.Snap))
	for _, e := range entries {
		if e.State != change.Published {
			continue
		}
		if e.Source != FromChange {
			if live.Unreadable {
				e.traces = nil
			}
			e.Undone, err = isUndone(e, items, inLive)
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
// values or follows a rollback past the entry.
func isUndone(e *Entry, live *change.Items, inLive func(version uint64) bool) (bool, error) {
	reversed := len(e.traces) > 0
	for _, t := range e.traces {
		value, err := live.Get(t.item)
		if err != nil {
			return false, err
		}
		hash := hashOf(value)
		if hash == t.after {
			return false, nil
		}
		reversed = reversed && hash == t.before
	}
	if e.Previous > e.Version { // a rollback to an older version
		return reversed || inLive(e.Previous), nil
	}
	return reversed || !inLive(e.Version), nil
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
// edit of the same item can prevent it.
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
