package controlplane_test

import (
	"context"
	"sync"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
)

// racedStore lets another writer go first, once, between the comparison of a zone and its write.
type racedStore struct {
	*store.DB
	other func()
}

func (s racedStore) ChangeZones(ctx context.Context, ws string, changes []model.ZoneChange) error {
	s.other()
	return s.DB.ChangeZones(ctx, ws, changes)
}

func TestSyncAndRestoreOutlastAWriteOfOtherRecords(t *testing.T) {
	simulated(t, func(t *testing.T, w *world) {
		z := w.published(t)
		racedBy := func(name string) *controlplane.Plane {
			return w.service(t, racedStore{w.store, sync.OnceFunc(func() { w.record(t, w.editor, "example.com", name, "TXT", "x") })}, nil)
		}
		syncEmptyFile := func(svc *controlplane.Plane) error {
			file := gitops.NewZone(z.Name)
			file.SetIgnore([]gitops.Pattern{{Name: "lease"}})
			_, err := svc.Edit().Syncer.Sync(t.Context(), w.editor, []*gitops.Zone{file}, gitops.Options{Prune: true, YesDelete: true})
			return err
		}
		wantError(t, "a sync that would now remove more", syncEmptyFile(racedBy("managed")), model.ErrConflict)
		succeeds(t, syncEmptyFile(racedBy("lease")))
		got(racedBy("later").History().ZoneHistory.Load(t.Context(), w.editor, "example.com", history.LoadRequest{Version: 1}))(t)
	})
}
