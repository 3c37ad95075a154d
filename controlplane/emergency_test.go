package controlplane_test

import (
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
)

func TestEmergencyRollbackDuringARollout(t *testing.T) {
	trial := func(f *fleet) { f.commit(f.propose(time.Minute).Ref) }
	applied := func(f *fleet) {
		f.edit()
		f.apply(f.t, publish.ApplyRequest{AcceptDisruption: true})
	}
	zoneRollback := func(f *fleet) {
		f.rollback(f.t, publish.RollbackRequest{Scope: only("example.com"), AcceptDisruption: true})
	}
	rollbackTrial := func(f *fleet) {
		f.commit(f.rollback(f.t, publish.RollbackRequest{AcceptDisruption: true, Rollout: coordinated(time.Minute)}).Rollout.Ref)
	}
	vote := func(f *fleet) { f.propose(time.Minute) }
	reverted := func(f *fleet) {
		f.ok(f.cohort.Revert(f.t.Context(), f.row().Rollout.Ref, barrier.Authority{Token: f.token}, "harm"))
	}
	revertedByHand := func(f *fleet) {
		got(f.svc.Rollout().Rollouts.RevertRollout(f.t.Context(), f.operator, string(f.row().Rollout.ID), ""))(f.t)
	}
	emergency := func(f *fleet) { f.rollback(f.t, publish.RollbackRequest{Emergency: true}) }
	later := func(f *fleet) { f.clock.advance(3 * time.Minute) }
	type steps = []func(*fleet)
	for name, c := range map[string]struct {
		steps steps
		scope *build.Scope
		want  uint64 // the version whose content is served afterwards
	}{
		"trial after the first version": {steps{trial}, nil, 1},
		"trial after a later version":   {steps{applied, trial}, nil, 2},
		"trial after a zone rollback":   {steps{applied, zoneRollback, trial}, nil, 3},
		"trial of the named zone":       {steps{applied, trial}, only("example.com"), 2},
		"trial of a rollback":           {steps{applied, rollbackTrial}, nil, 1},
		"vote after the first version":  {steps{vote}, nil, 1},
		"vote after a later version":    {steps{applied, vote}, nil, 1},
		"just reverted":                 {steps{applied, trial, reverted}, nil, 2},
		"just reverted, named zone":     {steps{applied, trial, reverted}, only("example.com"), 2},
		"just reverted, then a vote":    {steps{applied, trial, reverted, vote}, nil, 2},
		"just reverted, repeated":       {steps{applied, trial, reverted, emergency}, nil, 1},
		"reverted long ago":             {steps{applied, trial, reverted, later}, nil, 1},
		"reverted by an operator":       {steps{applied, trial, revertedByHand}, nil, 1},
		"rollback just reverted":        {steps{applied, rollbackTrial, reverted}, nil, 1},
	} {
		t.Run(name, func(t *testing.T) {
			fleets(t, 1, func(f *fleet) {
				for _, step := range c.steps {
					step(f)
				}
				r := publish.RollbackRequest{Emergency: true, Scope: c.scope, DryRun: true}
				plan := f.rollback(f.t, r)
				r.DryRun, r.ExpectedContentHash, r.ExpectedGeneration = false, plan.ContentHash, plan.Generation
				f.rollback(f.t, r)
				want := got(f.store.SnapshotByVersion(f.t.Context(), c.want))(f.t)
				if live := f.liveRow(f.t); live.ContentHash != want.ContentHash || f.row().Rollout.Open() {
					f.t.Errorf("version %d is live with %+v, want the content of version %d", live.Version, f.row().Rollout, c.want)
				}
			})
		})
	}
}

func TestEmergencyRollbackKeepsZoneRollbacks(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		names := []string{"a.example", "b.example", "c.example"}
		for _, name := range names {
			w.zone(t, w.editor, name)
		}
		w.apply(t, publish.ApplyRequest{})
		for _, name := range names {
			w.record(t, w.editor, name, "new", "TXT", "text")
			w.apply(t, publish.ApplyRequest{})
		}
		w.rollback(t, publish.RollbackRequest{Scope: only("a.example")})
		for _, want := range []string{"c.example", "b.example"} {
			if zones := w.rollback(t, publish.RollbackRequest{Emergency: true}).Plan.Zones; len(zones) != 1 || zones[0].Name.String() != want {
				t.Errorf("got %+v, want a rollback of %s", zones, want)
			}
		}
		_, err := resultOf(w.svc.Publish().Rollbacks.Submit(t.Context(), w.operator, publish.RollbackRequest{Emergency: true}))
		wantTargetError(t, err, model.CodeNoParent)
	})
}

func TestEmergencyRollbackAsTheTrialReverts(t *testing.T) {
	fleets(t, 1, func(f *fleet) {
		f.edit()
		f.apply(f.t, publish.ApplyRequest{AcceptDisruption: true})
		ro := f.propose(time.Minute)
		f.commit(ro.Ref)
		plan := f.rollback(f.t, publish.RollbackRequest{Emergency: true, DryRun: true})
		f.ok(f.cohort.Revert(f.t.Context(), ro.Ref, barrier.Authority{Token: f.token}, "harm"))
		res := f.rollback(f.t, publish.RollbackRequest{Emergency: true, ExpectedContentHash: plan.ContentHash, ExpectedGeneration: plan.Generation})
		if text := res.Plan.Text(false); res.Version != 2 || !strings.Contains(text, "The trial of version 3 was reverted automatically") {
			f.t.Errorf("version %d is live, want 2 and the reason:\n%s", res.Version, text)
		}
	})
}
