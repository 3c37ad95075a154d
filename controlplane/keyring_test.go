package controlplane_test

import (
	"context"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// forgedStore returns other content for one version, as an altered database would.
type forgedStore struct {
	*store.DB
	forged seal.Sealed
}

func (f forgedStore) Sealed(ctx context.Context, version uint64) (seal.Sealed, error) {
	if version == f.forged.Version {
		return f.forged, nil
	}
	return f.DB.Sealed(ctx, version)
}

func TestForgedVersionIsNeverSigned(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		ctx, first := t.Context(), w.key
		w.versions(t, 2)
		for range 2 {
			old := w.key
			w.key = got(seal.GenerateSigningKey())(t)
			w.svc = w.service(t, w.store, func(c *controlplane.Config) { c.TrustedKeys = trust(t, old, w.key) })
			w.apply(t, publish.ApplyRequest{Reseal: true, LiveOnly: true})
		}
		other := w.opens(t, trust(t, w.key)).Snapshot().WithMeta(snapshot.Meta{Version: 1})
		for _, forger := range []seal.SigningKey{got(seal.GenerateSigningKey())(t), first} {
			svc := w.service(t, forgedStore{w.store, got(seal.Seal(forger, other))(t)}, nil)
			for _, scope := range []*build.Scope{nil, only("example.com")} {
				_, err := resultOf(svc.Publish().Rollbacks.Submit(ctx, w.operator, publish.RollbackRequest{Version: 1, Scope: scope, AcceptDisruption: true}))
				wantTargetError(t, err, model.CodeVersionUnverified)
			}
			_, err := svc.History().ZoneHistory.Load(ctx, w.editor, "example.com", history.LoadRequest{Version: 1})
			wantTargetError(t, err, model.CodeVersionUnverified)
		}
		// The genuine version is two rotations old.
		w.svc = w.service(t, w.store, nil)
		w.rollback(t, publish.RollbackRequest{Version: 1, AcceptDisruption: true})
		w.opens(t, trust(t, w.key))
	})
}

func TestUnverifiedLiveContentIsNeverSigned(t *testing.T) {
	w := newWorld(t)
	w.published(t)
	w.zone(t, w.stranger, "example.net")
	w.breakZone(t, w.editor, "example.com")
	old := w.key
	w.key = got(seal.GenerateSigningKey())(t)
	w.svc = w.service(t, w.store, nil)
	for _, r := range []publish.ApplyRequest{{Reseal: true, LiveOnly: true}, {HoldBroken: true}, {Scope: only("example.net")}} {
		_, err := resultOf(w.svc.Publish().Applier.Submit(t.Context(), w.operator, r))
		wantTargetError(t, err, model.CodeVersionUnverified)
	}
	w.svc = w.service(t, w.store, func(c *controlplane.Config) { c.RetiredKeys = trust(t, old) })
	w.apply(t, publish.ApplyRequest{Reseal: true, LiveOnly: true})
	w.svc = w.service(t, w.store, nil)
	w.rollback(t, publish.RollbackRequest{})
}
