package store_test

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/seal"
)

func TestEachRestoreAwaitsTheNodes(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			ctx, url, now := t.Context(), d.url(t), time.Now()
			check := func(errs ...error) {
				t.Helper()
				if err := errors.Join(errs...); err != nil {
					t.Fatal(err)
				}
			}
			db := open(t, url)
			wantHeld := func(want bool) {
				t.Helper()
				restores := db.Tables().Restores
				notice := model.AuditEntry{ID: model.NewID(), At: now, Actor: "test", Action: "test", Outcome: "ok"}
				if replaced, err := restores.Identify(ctx, false, notice); err != nil || replaced != want {
					t.Fatalf("replaced: %t, %v; want %t", replaced, err, want)
				}
				if p, err := restores.Progress(ctx); err != nil || p.Held != want || !p.FirstReport.IsZero() {
					t.Fatalf("got %+v, %v; want held: %t", p, err, want)
				}
			}
			node := model.Node{ID: model.NewID(), Name: "edge-1", CreatedAt: now}
			entry := model.AuditEntry{ID: model.NewID(), At: now, Actor: "test", Action: "test", Outcome: "ok"}
			check(db.CreateNode(ctx, node, model.Token{ID: model.NewID(), Name: "node", CreatedAt: now}, entry))
			check(db.RecordNodes(ctx, []model.NodeReport{{NodeID: node.ID, SeenAt: now, Now: now}}, nil))
			wantHeld(false)
			for range 2 {
				backup, fresh := filepath.Join(t.TempDir(), "backup"), d.url(t)
				check(store.Backup(ctx, url, backup), store.Restore(ctx, fresh, backup))
				wantHeld(false)
				url, db = fresh, open(t, fresh)
				wantHeld(true)
				check(db.Tables().Restores.MarkReported(ctx, []string{node.ID}, now))
				wantHeld(false)
			}
		})
	}
}

func TestRecoveryRecords(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			ctx, db, now := t.Context(), open(t, d.url(t)), time.Now()
			tables, since := db.Tables(), now.Add(-time.Minute)
			for _, n := range []fleet.UnknownNode{
				{TokenHash: [32]byte{1}, Address: "gone", SeenAt: now.Add(-time.Hour)},
				{TokenHash: [32]byte{2}, Rejoined: true, SeenAt: now},
				{TokenHash: [32]byte{2}, Address: "last poll of the old process", SeenAt: now},
				{TokenHash: [32]byte{3}, Address: "unknown", SeenAt: now},
			} {
				if err := tables.Unknown.Put(ctx, n, since); err != nil {
					t.Fatal(err)
				}
			}
			if all, err := tables.Unknown.List(ctx, since, 10); err != nil || len(all) != 1 || all[0].Address != "unknown" {
				t.Errorf("the unknown nodes are %+v, %v", all, err)
			}

			lost := model.AheadNode{Node: "edge", Epoch: 1, Generation: 5, Version: 5, Activation: "signed", SeenAt: now}
			entry := model.AuditEntry{ID: model.NewID(), At: now, Actor: "test", Action: "test", Outcome: "ok"}
			for range 2 {
				if err := tables.Lost.Record(ctx, lost, "hash", entry); err != nil {
					t.Fatal(err)
				}
			}
			if epoch, err := tables.Lost.DroppedIn(ctx, live.Position{Epoch: 1, Generation: 5}, "hash"); epoch != 2 || err != nil {
				t.Errorf("the lost version is dropped in epoch %d, %v", epoch, err)
			}
			if state, err := db.Tables().Archive.State(ctx); state.Undecided != lost.Activation || err != nil {
				t.Errorf("the state is %+v, %v", state, err)
			}
			if expired, err := tables.Lost.Expired(ctx, seal.Activation{Epoch: 1, Generation: 5, IssuedAt: now}); expired || err != nil {
				t.Errorf("expired: %t, %v", expired, err)
			}
		})
	}
}
