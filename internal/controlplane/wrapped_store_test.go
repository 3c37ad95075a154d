package controlplane_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/internal/config/gitops"
	"github.com/guardyn-edge/guardyn/store"
)

func TestStatusWithPendingEditNeedsNoOptionalInterface(t *testing.T) {
	simulated(t, func(t *testing.T, w *world) {
		w.svc = w.released(t, requiredOnly{w.store}, nil)
		w.published(t)
		w.record(t, w.editor, "example.com", "api", "A", "192.0.2.2")
		for _, p := range []control.Principal{w.operator, w.editor} {
			status := got(w.svc.ConfigStatus(t.Context(), p))(t)
			if !status.HasUnpublishedChanges || status.Message != control.MessageUnpublished {
				t.Errorf("got %+v, want unpublished changes", status)
			}
		}
	})
}

var errVeto = errors.New("vetoed")

// wrappedStore counts or refuses versions, as a program that embeds the store can.
type wrappedStore struct {
	*store.DB
	veto                    atomic.Bool
	publications, proposals atomic.Int64
}

func (s *wrappedStore) Publish(ctx context.Context, p control.Publication) error {
	if s.veto.Load() {
		return errVeto
	}
	s.publications.Add(1)
	return s.DB.Publish(ctx, p)
}

func (s *wrappedStore) ProposeRollout(ctx context.Context, n control.NewRollout) (barrier.Rollout, error) {
	s.proposals.Add(1)
	return s.DB.ProposeRollout(ctx, n)
}

var onlyExampleCom = &control.Scope{Zones: []string{"example.com"}}

// wantEmptyQueue checks that publishing has taken every change out of the queue.
func (w *world) wantEmptyQueue(t *testing.T) {
	t.Helper()
	if backlog := got(w.store.Tables().Queue.Backlog(t.Context()))(t); len(backlog.Changes) != 0 {
		t.Errorf("a change is still open: %+v", backlog.Changes[0])
	}
}

func TestWrappedStoreSeesEveryPublication(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		wrapped := &wrappedStore{DB: w.store}
		w.svc = w.released(t, wrapped, nil)
		want := func(after string, publications int64) {
			t.Helper()
			if seen := wrapped.publications.Load(); seen != publications {
				t.Fatalf("after %s, the store has seen %d publications, want %d", after, seen, publications)
			}
			w.wantEmptyQueue(t)
		}

		w.published(t)
		want("an apply of all zones", 1)
		w.record(t, w.editor, "example.com", "api", "A", "192.0.2.2")
		w.apply(t, control.ApplyRequest{Scope: onlyExampleCom})
		want("an apply of one zone", 2)
		got(w.svc.Rollback(t.Context(), w.operator, control.RollbackRequest{Scope: onlyExampleCom, AcceptDisruption: true}))(t)
		want("a rollback of one zone", 3)
	})
}

func TestWrappedStoreCanRefuseThePublicationOfOneZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		wrapped := &wrappedStore{DB: w.store}
		w.svc = w.released(t, wrapped, nil)
		run(t, w.svc)
		w.published(t)
		w.record(t, w.editor, "example.com", "api", "A", "192.0.2.2")

		wrapped.veto.Store(true)
		_, err := w.svc.Apply(t.Context(), w.operator, control.ApplyRequest{Scope: onlyExampleCom})
		wantError(t, "apply", err, errVeto)

		// The caller was told that the apply failed, so the queue must not publish it later.
		wrapped.veto.Store(false)
		time.Sleep(5 * time.Minute)
		w.wantEmptyQueue(t)
		if status := got(w.svc.ConfigStatus(t.Context(), w.operator))(t); status.Live.Version != 1 {
			t.Errorf("version %d is live, want 1", status.Live.Version)
		}
		if res := w.apply(t, control.ApplyRequest{Scope: onlyExampleCom}); !res.Applied {
			t.Errorf("second apply: %+v", res)
		}
	})
}

func TestWrappedStoreSeesTheRolloutOfOneZone(t *testing.T) {
	fleets(t, 2, func(f *fleet) {
		t := f.t
		wrapped := &wrappedStore{DB: f.store}
		f.edit()
		request := control.ApplyRequest{Scope: onlyExampleCom, AcceptDisruption: true, Rollout: coordinated(0)}
		res := got(f.released(t, wrapped, f.cohort).Apply(t.Context(), f.operator, request))(t)
		if seen := wrapped.proposals.Load(); seen != 1 {
			t.Errorf("the store has seen %d proposals, want 1", seen)
		}
		backlog := got(f.store.Tables().Queue.Backlog(t.Context()))(t)
		if len(backlog.Changes) != 1 || backlog.Changes[0].Rollout != res.Rollout.ID {
			t.Errorf("got changes %+v, want one in rollout %s", backlog.Changes, res.Rollout.ID)
		}
	})
}

// racedStore lets another writer go first, once, between the comparison of a zone and its write.
type racedStore struct {
	*store.DB
	other func()
}

func (s racedStore) ChangeZones(ctx context.Context, ws string, changes []control.ZoneChange) error {
	s.other()
	return s.DB.ChangeZones(ctx, ws, changes)
}

func TestSyncAndRestoreOutlastAWriteOfOtherRecords(t *testing.T) {
	simulated(t, func(t *testing.T, w *world) {
		z := w.published(t)
		racedBy := func(name string) *control.Service {
			return w.released(t, racedStore{w.store, sync.OnceFunc(func() { w.record(t, w.editor, "example.com", name, "TXT", "x") })}, nil)
		}
		syncEmptyFile := func(svc *control.Service) error {
			file := gitops.NewZone(z.Name)
			file.SetIgnore([]gitops.Pattern{{Name: "lease"}})
			_, err := control.NewSyncer(svc).Sync(t.Context(), w.editor, []*gitops.Zone{file}, gitops.Options{Prune: true, YesDelete: true})
			return err
		}
		wantError(t, "a sync that would now remove more", syncEmptyFile(racedBy("managed")), control.ErrConflict)
		succeeds(t, syncEmptyFile(racedBy("lease")))
		got(control.NewZoneHistory(racedBy("later")).Restore(t.Context(), w.editor, "example.com", 1, false))(t)
	})
}
