package edit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// UpdatedReader reads saved records together with the dynamic updates that are not folded yet. So do
// Index.RecordPage and Index.Writers. The store cannot edit a row that is only in the log.
type UpdatedReader interface {
	// UpdatedRecords returns the selected records, or all for the zero Selector.
	UpdatedRecords(ctx context.Context, ws string, id zone.ID, s Selector) ([]model.RecordRow, error)
	// ScanUpdatedZone is like Store.ReadZone, but passes each record to visit instead of returning it.
	// It calls visit during the transaction, so visit must not block.
	ScanUpdatedZone(ctx context.Context, ws string, id zone.ID, visit func(model.RecordRow) error) (model.ZoneContent, error)
}

// explainMissing adds the cause to the error of an edit whose records are listed, but only in the log.
func (s *Records) explainMissing(ctx context.Context, z model.ZoneRow, sel Selector, err error) error {
	if !errors.Is(err, model.ErrNotFound) {
		return err
	}
	listed, _ := s.updated.UpdatedRecords(ctx, z.Workspace, z.ID, sel) // without them, err is still true
	if len(listed) == 0 {
		return err
	}
	return &model.FixableError{
		Cause: fmt.Errorf("record %s is %w in the saved zone, because its dynamic update waits for a rollout, a recovery or an earlier change",
			recordTitle(listed[0].Record), model.ErrNotFound),
		Fix: "try again afterwards, or queue the edit with --now",
	}
}

// catchUp extends an edit of single records, so that their sets also get what logged updates wrote.
// Suppose that an update has replaced .1 with .2, and a trial delays its fold. Adding .3 must save
// {.2, .3}, because the fold leaves a draft as it is, and publishing {.1, .3} would undo the update.
func (s *Records) catchUp(ctx context.Context, z model.ZoneRow, ch model.RecordChange) (model.RecordChange, error) {
	replaced := slices.Clone(ch.Delete)
	for _, r := range ch.Update {
		replaced = append(replaced, r.ID)
	}
	touched := slices.Concat(ch.Insert, ch.Update)
	for _, id := range replaced {
		rows, _, err := s.index.FindRecords(ctx, z.Workspace, z.ID, Selector{ID: id})
		if err != nil {
			return ch, err
		}
		touched = append(touched, rows...)
	}
	sets := map[Selector]bool{}
	for _, r := range touched {
		sets[Selector{Name: r.Name, Type: r.Type}] = true
	}
	for set := range sets {
		lag, err := s.lagOf(ctx, z, set)
		if err != nil {
			return ch, err
		}
		// The edit itself decides what becomes of the rows that it names.
		lag.Delete = slices.DeleteFunc(lag.Delete, func(id string) bool { return slices.Contains(replaced, id) })
		lag.Update = slices.DeleteFunc(lag.Update, func(r model.RecordRow) bool { return slices.Contains(replaced, r.ID) })
		ch.Delete = append(ch.Delete, lag.Delete...)
		ch.Update = append(ch.Update, lag.Update...)
		ch.Insert = append(ch.Insert, lag.Insert...)
	}
	return ch, nil
}

// lagOf returns what the fold of the logged updates would do to a saved set.
func (s *Records) lagOf(ctx context.Context, z model.ZoneRow, set Selector) (lag model.RecordChange, _ error) {
	// An edit between the two reads would look like an update, so they must see the same revision.
	for {
		saved, revision, err := s.index.FindRecords(ctx, z.Workspace, z.ID, set)
		if err != nil {
			return lag, err
		}
		updated, err := s.updated.UpdatedRecords(ctx, z.Workspace, z.ID, set)
		if err != nil || slices.Equal(saved, updated) {
			return lag, err
		}
		_, later, err := s.index.FindRecords(ctx, z.Workspace, z.ID, set)
		if err != nil || later == revision {
			return changeBetween(saved, updated), err
		}
	}
}

// changeBetween matches rows by ID, so that the new ones keep the IDs that readers have seen.
func changeBetween(before, after []model.RecordRow) (ch model.RecordChange) {
	old := map[string]model.RecordRow{}
	for _, r := range before {
		old[r.ID] = r
	}
	for _, r := range after {
		if was, exists := old[r.ID]; !exists {
			ch.Insert = append(ch.Insert, r)
		} else if was != r {
			ch.Update = append(ch.Update, r)
		}
		delete(old, r.ID)
	}
	ch.Delete = slices.Sorted(maps.Keys(old))
	return ch
}

// withUpdates returns the saved records, in which the sets that ops write have their logged updates.
// It is to operations what catchUp is to single records.
func (s *Zones) withUpdates(ctx context.Context, z model.ZoneRow, saved []zone.Record, ops []change.Op) ([]zone.Record, error) {
	written := map[change.Item]bool{}
	for _, op := range ops {
		if op.Item.IsRecords() {
			written[op.Item] = true
		}
	}
	if len(written) == 0 {
		return saved, nil
	}
	updated, err := s.updated.UpdatedRecords(ctx, z.Workspace, z.ID, Selector{})
	records := slices.DeleteFunc(slices.Clone(saved), func(r zone.Record) bool { return written[change.SetOf(r)] })
	for _, r := range updated {
		if written[change.SetOf(r.Record)] {
			records = append(records, r.Record)
		}
	}
	return records, err
}

// withUpdates returns the stored rows, in which the sets that the file names have their logged updates.
// It is to imports what catchUp is to single records. An edit between the two reads would look like an
// update, but also makes the import's write fail.
func (r *importRun) withUpdates(ctx context.Context, stored []model.RecordRow) ([]model.RecordRow, error) {
	if r.isNew {
		return stored, nil
	}
	updated, err := r.zones.updated.UpdatedRecords(ctx, r.p.Workspace, r.zone.ID, Selector{})
	if err != nil || slices.Equal(stored, updated) {
		return stored, err
	}
	named := map[change.Item]bool{}
	for _, record := range r.file.Records {
		named[change.SetOf(record)] = true
	}
	return slices.Concat(rowsIn(stored, named, false), rowsIn(updated, named, true)), nil
}

// rowsIn returns the rows that are in one of the sets, or those that are not.
func rowsIn(rows []model.RecordRow, sets map[change.Item]bool, in bool) []model.RecordRow {
	return slices.DeleteFunc(slices.Clone(rows), func(r model.RecordRow) bool { return sets[change.SetOf(r.Record)] != in })
}

// rebase turns a change of the updated rows into one of the stored rows. A set that it does not edit is
// left to the fold.
func rebase(ch model.RecordChange, updated, stored []model.RecordRow) model.RecordChange {
	if slices.Equal(updated, stored) {
		return ch
	}
	after := applyChange(ch, updated)
	removed := changeBetween(after, updated).Insert
	edited := map[change.Item]bool{}
	for _, r := range slices.Concat(ch.Insert, ch.Update, removed) {
		edited[change.SetOf(r.Record)] = true
	}
	rebased := changeBetween(rowsIn(stored, edited, true), rowsIn(after, edited, true))
	rebased.Settings = ch.Settings
	return rebased
}
