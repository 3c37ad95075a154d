package store_test

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/internal/controlplane"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/store"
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
				restores := controlplane.PrivateOf(db.Tables()).Restores
				check(restores.Identify(ctx, false))
				if p, err := restores.Progress(ctx); err != nil || p.Held != want || !p.FirstReport.IsZero() {
					t.Fatalf("got %+v, %v; want held: %t", p, err, want)
				}
			}
			node := control.Node{ID: model.NewID(), Name: "edge-1", CreatedAt: now}
			entry := control.AuditEntry{ID: model.NewID(), At: now, Actor: "test", Action: "test", Outcome: "ok"}
			check(db.CreateNode(ctx, node, control.Token{ID: model.NewID(), Name: "node", CreatedAt: now}, entry))
			check(db.RecordNodes(ctx, []control.NodeReport{{NodeID: node.ID, SeenAt: now, Now: now}}, nil))
			wantHeld(false)
			for range 2 {
				backup, fresh := filepath.Join(t.TempDir(), "backup"), d.url(t)
				check(store.Backup(ctx, url, backup), store.Restore(ctx, fresh, backup))
				wantHeld(false)
				url, db = fresh, open(t, fresh)
				wantHeld(true)
				check(controlplane.PrivateOf(db.Tables()).Restores.MarkReported(ctx, []string{node.ID}, now))
				wantHeld(false)
			}
		})
	}
}
