package controlplane_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// switchable is a store that a test can replace under a service, as a failover does.
type switchable struct{ *store.DB }

// The check does not depend on Run: the first request after the failover must notice the loss.
func TestServiceDetectsLostHistory(t *testing.T) {
	for name, applies := range map[string]int{"replica is behind": 0, "same generation": 1, "replica has overtaken": 2} {
		t.Run(name, func(t *testing.T) {
			ctx, w := t.Context(), newWorld(t)
			st := &switchable{w.store}
			w.svc = w.service(t, st, nil)
			w.published(t)
			path := filepath.Join(t.TempDir(), "replica.db")
			if err := store.Backup(ctx, w.url, path); err != nil {
				t.Fatal(err)
			}
			w.record(t, w.editor, "example.com", "lost", "TXT", "lost")
			w.apply(t, publish.ApplyRequest{})

			replica := *w
			replica.url = "sqlite:" + path
			st.DB = replica.open(t)
			replica.svc = w.service(t, st.DB, nil)
			for range applies {
				replica.apply(t, publish.ApplyRequest{Reseal: true})
			}

			_, err := resultOf(w.svc.Publish().Applier.Submit(ctx, w.operator, publish.ApplyRequest{Reseal: true}))
			wantError(t, "apply", err, model.ErrNodeAhead)
			wantError(t, "readiness", w.svc.Ready(ctx), live.ErrHistoryLost)
			_, err = resultOf(replica.svc.Publish().Applier.Submit(ctx, w.operator, publish.ApplyRequest{Reseal: true}))
			wantError(t, "apply through another control plane", err, model.ErrNodeAhead)

			if _, err := resultOf(replica.svc.Publish().Recovery.Recover(ctx, w.operator, publish.RecoverRequest{BumpEpoch: true})); err != nil {
				t.Fatal(err)
			}
			if res := w.apply(t, publish.ApplyRequest{AcceptDisruption: true}); !res.Applied || res.Version < 3 {
				t.Errorf("apply after the recovery: %+v", res)
			}
			wantError(t, "readiness after the recovery", w.svc.Ready(ctx), nil)
		})
	}
}

// Retention has deleted the restored database's own version of that generation, and its neighbours.
func TestLostVersionIsNotTakenForAnExpiredOne(t *testing.T) {
	simulated(t, func(t *testing.T, w *world) {
		ctx, backup := t.Context(), filepath.Join(t.TempDir(), "backup")
		w.published(t)
		node := w.node(t, "edge")
		succeeds(t, store.Backup(ctx, w.url, backup))
		w.editTimes(t, "example.com", 1)
		lost := got(w.svc.Fleet().Delivery.Poll(ctx, node, nodeproto.Poll{}))(t).Artefact

		w.clock.advance(time.Hour)
		wait.Sleep(ctx, time.Until(w.clock.now())) // the store dates the restore
		w.url = "sqlite:" + filepath.Join(t.TempDir(), "restored.db")
		succeeds(t, store.Restore(ctx, w.url, backup))
		w.store = w.open(t)
		w.svc = w.service(t, w.store, nil)
		w.editTimes(t, "example.com", 14)
		w.expireAfter(t, 31*day)
		wantError(t, "version 2", errorOf(w.store.SnapshotByVersion(ctx, 2)), model.ErrNotFound)

		ack := nodeproto.Ack{Version: 2, Generation: 2, Epoch: 1, ContentHash: lost.ContentHash, Boot: strings.Repeat("a", 32)}
		problems(t, "a claim without proof", w.svc.Fleet().Delivery.Ack(ctx, node, ack))
		w.editTimes(t, "example.com", 1)
		ack.Activation = lost.Activation
		wantError(t, "the proof", w.svc.Fleet().Delivery.Ack(ctx, node, ack), model.ErrNodeAhead)
		poll := nodeproto.Poll{Have: 2, Generation: 2, Epoch: 1, ContentHash: lost.ContentHash}
		wantError(t, "a poll", errorOf(w.svc.Fleet().Delivery.Poll(ctx, node, poll)), model.ErrNodeAhead)
		wantError(t, "an apply", errorOf(resultOf(w.svc.Publish().Applier.Submit(ctx, w.operator, publish.ApplyRequest{Reseal: true}))), model.ErrNodeAhead)
	})
}
