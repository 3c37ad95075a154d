package controlplane_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/seal"
)

// countedPayloads counts the reads of whole snapshots.
type countedPayloads struct {
	*store.DB
	n atomic.Int64
}

func (c *countedPayloads) Sealed(ctx context.Context, version uint64) (seal.Sealed, error) {
	c.n.Add(1)
	return c.DB.Sealed(ctx, version)
}

func TestReplacedVersionIsOpenedFromMemory(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		db := &countedPayloads{DB: w.open(t)}
		w.svc = w.service(t, db, nil)
		for _, name := range []string{"a.example", "b.example", "c.example"} {
			w.zone(t, w.operator, name)
			w.apply(t, publish.ApplyRequest{AcceptDisruption: true})
		}
		versions := w.svc.Versions()
		db.n.Store(0)
		if v := got(versions.OpenRecent(t.Context(), 2))(t); v.Snap.Len() != 2 || db.n.Load() != 0 {
			t.Errorf("version 2 has %d zones, and took %d reads", v.Snap.Len(), db.n.Load())
		}
		// A rollback must notice damage to what it reactivates.
		if v := got(versions.OpenVersion(t.Context(), 1))(t); v.Snap.Len() != 1 || db.n.Load() != 1 {
			t.Errorf("version 1 has %d zones, and took %d reads", v.Snap.Len(), db.n.Load())
		}
	})
}
