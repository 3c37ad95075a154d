package build

import (
	"context"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// foldedHistory has versions of one size. Those after lastEdit are folds.
type foldedHistory struct {
	Store
	UpdateReader
	lastEdit uint64
	bytes    int64
}

func (h foldedHistory) SkipUpdates(context.Context, []zone.ID, uint64) (uint64, error) {
	return h.lastEdit, nil
}

func (h foldedHistory) SnapshotByVersion(_ context.Context, version uint64) (model.SnapshotRow, error) {
	return model.SnapshotRow{Version: version, ParentVersion: version - 1, Bytes: h.bytes}, nil
}

func TestSearchBeforeFoldsIsLimited(t *testing.T) {
	saved := &Saved{Live: &model.SnapshotRow{Version: 1000, ParentVersion: 999}}
	for want, h := range map[int]foldedHistory{
		0:                {lastEdit: 1000},
		3:                {lastEdit: 997},
		8:                {lastEdit: 1, bytes: maxSearchedBytes / 8},
		minSearchedFolds: {lastEdit: 1, bytes: 2 * maxSearchedBytes},
		maxSearchedFolds: {lastEdit: 1},
	} {
		b := &Builder{store: h, updates: h}
		if rows, err := b.versionsBeforeFolds(t.Context(), saved); err != nil || len(rows) != want {
			t.Errorf("%+v: got %d versions and %v, want %d", h, len(rows), err, want)
		}
	}
}
