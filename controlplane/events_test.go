package controlplane_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// forgetfulStore loses the first write that follows a bake's rollback, as a crash would.
type forgetfulStore struct {
	*store.DB
	crashed atomic.Bool
}

func (s *forgetfulStore) UpdateObservation(ctx context.Context, id string, change func(*rollout.Observation, *rollout.RolloutEvidence)) error {
	if live, err := s.Live(ctx); err == nil && live.CreatedBy == "system" && s.crashed.CompareAndSwap(false, true) {
		return errors.New("crashed")
	}
	return s.DB.UpdateObservation(ctx, id, change)
}

func TestEventsAreDelivered(t *testing.T) {
	t.Parallel()
	fleets(t, 1, func(f *fleet) {
		t, events := f.t, make(chan rollout.RolloutEvent, 16)
		f.svc, f.store, f.cohort = f.process(t, func(c *controlplane.Config) {
			c.Now, c.Refresh, c.Tables.Core = nil, 50*time.Millisecond, &forgetfulStore{DB: c.Tables.Core.(*store.DB)}
		})
		notifier := f.svc.Rollout().NewNotifier(f.store, func(_ context.Context, e rollout.RolloutEvent) error {
			events <- e
			return nil
		})
		var running sync.WaitGroup
		running.Go(func() { notifier.Run(t.Context()) })
		t.Cleanup(running.Wait)
		run(t, f.svc)
		await := func(outcome string, ro *rollout.Rollout) {
			t.Helper()
			select {
			case e := <-events:
				if e.Type != "rollout."+outcome || e.Data.Rollout != ro.ID || e.Data.Version != ro.Version {
					t.Fatalf("got %+v, want %s for version %d", e, outcome, ro.Version)
				}
			case <-time.After(20 * time.Second):
				t.Fatalf("no %s event", outcome)
			}
		}

		ro := f.propose(0)
		got(f.svc.Rollout().Rollouts.AbortRollout(t.Context(), f.operator, string(ro.ID), ""))(t)
		await("aborted", ro)
		ro = f.propose(0)
		f.commit(ro.Ref)
		await("committed", ro)

		f.changePolicy(rollout.PolicyEdit{TrialEdit: rollout.TrialEdit{Bake: new("1h")}})
		ro = f.propose(time.Minute)
		f.commit(ro.Ref)
		f.confirm(ro.Ref)
		await("confirmed", ro)
		f.reportErrors(f.svc, f.members[0], ro.ID, 50, 50)
		await("rolled_back", ro)
		if b := f.evidenceOf(ro.ID).Bake; b.State != evidence.BakeRolledBack || b.Rollbacks[0].Version != f.liveRow(t).Version {
			t.Errorf("bake: %+v", b)
		}
	})
}
