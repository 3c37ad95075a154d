package controlplane_test

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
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

// racedDrafts lets another writer go first, once, between the reading of the zones and of their editors.
type racedDrafts struct {
	controlplane.DraftStore
	other func()
}

func (s racedDrafts) DraftEdits(ctx context.Context, ids []zone.ID) (map[zone.ID][]model.DraftEdit, error) {
	s.other()
	return s.DraftStore.DraftEdits(ctx, ids)
}

// An edit that counts as published loses its editor at the next edit of its item. Its author could then
// review it, and a colleague could discard it unasked.
func TestEditDuringAnApplyStaysUnpublished(t *testing.T) {
	simulated(t, func(t *testing.T, w *world) {
		z := w.published(t)
		w.record(t, w.editor, "example.com", "early", "TXT", "x")
		svc := w.service(t, w.store, func(c *controlplane.Config) {
			c.Tables.Drafts = racedDrafts{c.Tables.Drafts, sync.OnceFunc(func() { w.record(t, w.editor, "example.com", "late", "TXT", "x") })}
		})
		got(resultOf(svc.Publish().Applier.Submit(t.Context(), w.operator, publish.ApplyRequest{AcceptDisruption: true})))(t)

		var pending []string
		for _, e := range got(w.store.Tables().Drafts.DraftEdits(t.Context(), []zone.ID{z.ID}))(t)[z.ID] {
			if !e.Published {
				pending = append(pending, e.Item)
			}
		}
		if len(pending) != 1 || !strings.Contains(pending[0], "late") {
			t.Errorf("the unpublished edits are %q, want only the late one", pending)
		}
	})
}
