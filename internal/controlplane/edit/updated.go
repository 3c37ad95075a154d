package edit

import (
	"context"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// UpdatedReader reads saved records together with the dynamic updates that are not folded yet. So do
// Index.RecordPage and Index.Writers. An edit must not rely on such rows.
type UpdatedReader interface {
	// UpdatedRecords returns the selected records, or all for the zero Selector.
	UpdatedRecords(ctx context.Context, ws string, id zone.ID, s Selector) ([]model.RecordRow, error)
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
		Fix: "try again afterwards, or queue the edit with --publish",
	}
}

// withoutUpdates is the UpdatedReader for a store that has no dynamic updates.
type withoutUpdates struct {
	store Store
	index Index
}

func (w withoutUpdates) UpdatedRecords(ctx context.Context, ws string, id zone.ID, s Selector) (rows []model.RecordRow, err error) {
	if s == (Selector{}) {
		rows, _, err = w.store.ReadRecords(ctx, ws, id)
	} else {
		rows, _, err = w.index.FindRecords(ctx, ws, id, s)
	}
	return rows, err
}
