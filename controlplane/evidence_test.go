package controlplane_test

import (
	"cmp"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
	"github.com/guardyn-edge/guardyn/zone/feature"
)

// twoControlPlanes replaces the fleet's service and returns another. Both use the database's clock.
func (f *fleet) twoControlPlanes() (second *controlplane.Plane) {
	realTime := func(c *controlplane.Config) { c.Now, c.Refresh = nil, 100*time.Millisecond }
	f.svc, f.store, f.cohort = f.process(f.t, realTime)
	second, _, _ = f.process(f.t, realTime)
	run(f.t, f.svc)
	run(f.t, second)
	return second
}

func (f *fleet) changePolicy(e rollout.PolicyEdit) {
	f.t.Helper()
	settings, err := f.svc.Rollout().Settings.ClusterSettings(f.t.Context(), f.operator)
	f.ok(err)
	_, err = f.svc.Rollout().Settings.PutClusterSettings(f.t.Context(), f.operator, rollout.ClusterSettingsEdit{Revision: settings.Revision, Policy: e})
	f.ok(err)
}

func (f *fleet) reportErrors(svc *controlplane.Plane, p model.Principal, id barrier.RolloutID, failed, all uint64) {
	f.t.Helper()
	_, err := svc.Rollout().Evidence.Report(f.t.Context(), p, string(id), rollout.NodeEvidence{
		Switched: true, ElapsedMS: 5000, Impact: new(rollout.Impact),
		Subjects: []evidence.TrafficSubject{{
			Zone: "example.com", Host: "www.example.com", HTTPChanged: true,
			Before: evidence.TrafficCounts{Requests: 500}, After: evidence.TrafficCounts{Requests: all, ServerErrors: failed},
		}},
	})
	f.ok(err)
}

// reviewed returns the coordinator's review of the trial with the given time left.
func (f *fleet) reviewed(next barrier.Verb, left time.Duration) barrier.Review {
	f.t.Helper()
	row := f.row()
	row.Now = row.Rollout.ConfirmDeadline.Add(-left)
	r, err := f.svc.Rollout().Decider.Supervise(barrier.CoordinatorOptions{}).Review(f.t.Context(), row, barrier.Stages{}, next)
	f.ok(err)
	return r
}

func (f *fleet) evidenceOf(id barrier.RolloutID) *rollout.RolloutEvidence {
	f.t.Helper()
	r, err := f.svc.Rollout().Rollouts.Get(f.t.Context(), f.operator, string(id))
	f.ok(err)
	e, err := f.svc.Rollout().Evidence.Of(f.t.Context(), f.operator, &r)
	f.ok(err)
	return e
}

func TestEvidenceIsPooledAcrossControlPlanes(t *testing.T) {
	t.Parallel()
	fleets(t, 3, func(f *fleet) {
		second := f.twoControlPlanes()
		ro := f.propose(time.Minute)
		f.commit(ro.Ref)
		f.reportErrors(f.svc, f.outside, ro.ID, 100, 100)
		for range 3 {
			f.reportErrors(f.svc, f.members[0], ro.ID, 3, 4)
		}
		if r := f.reviewed(barrier.Confirm, 30*time.Second); r.Hold == "" || r.Fail != "" {
			f.t.Fatalf("thin evidence: %+v, want a hold", r)
		}
		f.reportErrors(second, f.members[1], ro.ID, 3, 4)
		if r := f.reviewed(barrier.Wait, 30*time.Second); !strings.Contains(r.Fail, "6 of 8 requests") {
			f.t.Fatalf("pooled evidence: %+v, want a failure", r)
		}
		_, err := f.svc.Rollout().Rollouts.RevertRollout(f.t.Context(), f.operator, string(ro.ID), "")
		f.ok(err)
		testwait.Until(f.t, "the reports are deleted", func() bool {
			_, reports, err := f.store.ObservedEvidence(f.t.Context(), string(ro.ID))
			return err == nil && len(reports) == 0
		})
		if e := f.evidenceOf(ro.ID); e.Trial.Verdict != "harmful" || e.Trial.Subjects[0].After.ServerErrors != 6 || e.Impact.Missing[0].Node != "edge-3" {
			f.t.Errorf("stored evidence: %+v, %+v", e.Trial, e.Impact)
		}
	})
}

func TestEvidenceInconclusive(t *testing.T) {
	fleets(t, 1, func(f *fleet) {
		for _, setting := range []string{"confirm", "revert"} {
			f.changePolicy(rollout.PolicyEdit{TrialEdit: rollout.TrialEdit{OnInconclusive: &setting}})
			ro := f.propose(time.Minute)
			f.commit(ro.Ref)
			early, late := f.reviewed(barrier.Confirm, 30*time.Second), f.reviewed(barrier.Confirm, time.Second)
			if strict := setting == "revert"; (early.Hold != "") != strict || early.Fail != "" || (late.Fail != "") != strict {
				f.t.Errorf("on_inconclusive=%s: %+v, then %+v", setting, early, late)
			}
			if f.confirm(ro.Ref); f.evidenceOf(ro.ID).Trial.Summary != "no traffic evidence" {
				f.t.Errorf("evidence: %+v", f.evidenceOf(ro.ID).Trial)
			}
		}
		back, err := resultOf(f.svc.Publish().Rollbacks.Submit(f.t.Context(), f.operator, publish.RollbackRequest{AcceptDisruption: true, Rollout: coordinated(time.Minute)}))
		f.ok(err)
		f.commit(back.Rollout.Ref)
		if r := f.reviewed(barrier.Confirm, time.Second); r != (barrier.Review{}) || !f.evidenceOf(back.RolloutID).ImpactAccepted {
			f.t.Errorf("a rollback was held to the cluster's policy: %+v", r)
		}
	})
}

func TestEvidenceBake(t *testing.T) {
	t.Parallel()
	fleets(t, 1, func(f *fleet) {
		second := f.twoControlPlanes()
		f.changePolicy(rollout.PolicyEdit{TrialEdit: rollout.TrialEdit{Bake: new("1h")}})
		confirmed := func() barrier.RolloutID {
			ro := f.propose(time.Minute)
			f.commit(ro.Ref)
			f.confirm(ro.Ref)
			return ro.ID
		}
		state := func(id barrier.RolloutID, want string) {
			testwait.Until(f.t, "the bake is "+want, func() bool { return f.evidenceOf(id).Bake.State == want })
		}

		id := confirmed()
		f.edit()
		good := f.apply(f.t, publish.ApplyRequest{AcceptDisruption: true})
		f.reportErrors(second, f.members[0], id, 50, 50)
		if state(id, evidence.BakeStopped); f.liveRow(f.t).Version != good.Version {
			f.t.Fatal("a change that was replaced was rolled back")
		}

		id = confirmed()
		open := f.propose(0)
		f.reportErrors(second, f.members[0], id, 50, 50)
		state(id, evidence.BakeRolledBack)
		if ro := got(f.svc.Rollout().Rollouts.Get(f.t.Context(), f.operator, string(open.ID)))(f.t); ro.State != barrier.Aborted {
			f.t.Errorf("the rollout that was open during the rollback is %s", ro.State)
		}
		if live, r := f.liveRow(f.t), f.evidenceOf(id).Bake.Rollbacks; live.ContentHash != good.ContentHash || len(r) != 1 || r[0].Version != live.Version {
			f.t.Errorf("version %d is live after %+v", live.Version, r)
		}

		for _, scope := range []*build.Scope{only("example.com"), nil} {
			late := f.rollback(f.t, publish.RollbackRequest{Emergency: true, Scope: scope, DryRun: scope != nil})
			if late.ContentHash != good.ContentHash {
				f.t.Errorf("an emergency rollback of %q just after the bake's own undoes more:\n%s", scope, late.Plan.Text(false))
			}
		}
		if again := f.rollback(f.t, publish.RollbackRequest{Emergency: true}); again.ContentHash == good.ContentHash {
			f.t.Error("a repeated emergency rollback does not go further back")
		}
	})
}

func TestEvidencePreviews(t *testing.T) {
	t.Parallel()
	fleets(t, 1, func(f *fleet) {
		ctx, second := f.t.Context(), f.twoControlPlanes().Rollout()
		f.ok(f.svc.Fleet().Delivery.Ack(ctx, f.outside, nodeproto.Ack{Boot: strings.Repeat("a", 32), Build: &nodeproto.Build{Version: "v", Features: feature.Names()}}))
		impact := &rollout.Impact{Effects: []evidence.ImpactEffect{{Harmful: true}}}
		// replayed runs call while the node reports impact to the other control plane.
		replayed := func(call func(context.Context) error, meanwhile func()) error {
			result := make(chan error, 1)
			go func() { result <- call(ctx) }()
			var id string
			testwait.Until(f.t, "a preview", func() bool {
				pending, err := second.Previews.PendingPreviews(ctx, f.outside, "", time.Minute)
				f.ok(err)
				id = pending.IDs[len(pending.IDs)-1]
				_, err = second.Previews.SignedPreview(ctx, f.outside, id)
				return err == nil
			})
			_, err := second.Previews.SignedPreview(ctx, f.members[0], id)
			wantError(f.t, "a node that was not asked", err, model.ErrNotFound)
			meanwhile()
			_, err = second.Evidence.Report(ctx, f.outside, id, rollout.NodeEvidence{Impact: impact})
			return cmp.Or(err, <-result)
		}

		f.edit()
		var report history.PlanReport
		f.ok(replayed(func(ctx context.Context) (err error) {
			report, err = f.svc.History().Reviewer.PlanImpact(ctx, f.operator, history.PlanRequest{})
			return err
		}, func() {
			if res := f.apply(f.t, publish.ApplyRequest{AcceptDisruption: true}); res.Version != 2 || res.Generation != 2 {
				f.t.Errorf("an apply during a preview: %+v", res)
			}
		}))
		if !report.Impact.Harmful || report.Impact.Nodes != 1 {
			f.t.Errorf("impact: %+v", report.Impact)
		}

		f.changePolicy(rollout.PolicyEdit{RequireReplay: new("on")})
		f.edit()
		for _, code := range []string{"impact_harmful", "impact_unknown"} {
			err := replayed(func(ctx context.Context) error {
				_, err := resultOf(f.svc.Publish().Applier.Submit(ctx, f.operator, publish.ApplyRequest{AcceptDisruption: true}))
				return err
			}, func() {})
			if p := problems(f.t, "a direct apply", err); p[0].Code != code {
				f.t.Errorf("got %+v, want %s", p, code)
			}
			impact = &rollout.Impact{Unreplayed: []string{"example.com"}}
		}
		f.apply(f.t, publish.ApplyRequest{AcceptDisruption: true, Rollout: &rollout.RolloutRequest{AcceptImpact: true}})
		_, err := resultOf(f.svc.Publish().Rollbacks.Submit(ctx, f.operator, publish.RollbackRequest{AcceptDisruption: true}))
		f.ok(err)
		if f.ack(f.propose(0).Ref); f.reviewed(barrier.Commit, 0).Fail == "" {
			f.t.Error("a rollout that no member replayed may commit")
		}
	})
}

func TestEvidenceUnreachableMember(t *testing.T) {
	t.Parallel()
	simulated(t, func(t *testing.T, w *world) {
		f := newFleet(t, w, 2)
		run(t, f.svc)
		f.svc.Fleet().Presence.Contact(f.members[1])
		testwait.Until(f.t, "edge-2 is unreachable", func() bool {
			f.clock.advance(30 * time.Second)
			f.svc.Fleet().Presence.Contact(f.members[0])
			nodes, err := f.svc.Fleet().Nodes.ListNodes(t.Context(), f.operator)
			f.ok(err)
			return !nodes[0].Unreachable && nodes[1].Unreachable
		})
		f.edit()
		_, err := resultOf(f.svc.Publish().Applier.Submit(t.Context(), f.operator, publish.ApplyRequest{DryRun: true, Rollout: coordinated(0)}))
		if p := problems(t, "a dry run", err); p[0].Code != "cohort_unreachable" || !strings.HasSuffix(p[0].Message, "gdn node drain edge-2") {
			t.Errorf("problems: %+v", p)
		}
		f.svc.Fleet().Presence.Contact(f.members[1])
		f.propose(0)
	})
}
