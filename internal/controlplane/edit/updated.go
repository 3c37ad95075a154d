package edit

import (
	"context"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// UpdatedReader reads saved records together with the dynamic updates that are not folded yet. So do
// Index.RecordPage and Index.Writers. An edit must not rely on such rows.
type UpdatedReader interface {
	// UpdatedRecords returns the selected records, or all for the zero Selector.
	UpdatedRecords(ctx context.Context, ws string, id zone.ID, s Selector) ([]model.RecordRow, error)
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
