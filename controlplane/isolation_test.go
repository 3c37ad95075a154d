package controlplane_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestStatusHidesMessagesOnASharedPlatform(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.published(t)
		w.zone(t, w.stranger, "example.net")
		w.apply(t, publish.ApplyRequest{Scope: only("example.net"), Message: "launch example.net"})
		if live := got(w.svc.Status().ZoneStatus(t.Context(), w.viewer, ""))(t).Live; live.Message != "" || live.CreatedBy != "" || live.Zones != 0 {
			t.Errorf("a tenant sees %+v", live)
		}
		if live := got(w.svc.Status().ZoneStatus(t.Context(), w.operator, ""))(t).Live; live.Message == "" {
			t.Error("the operator does not see the message")
		}
	})
}

func TestMovingALiveZoneToAnotherWorkspaceIsDisruptive(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.zone(t, w.editor, "example.org")
		w.apply(t, publish.ApplyRequest{})
		succeeds(t, w.svc.Edit().Zones.DeleteZone(t.Context(), w.operator, "example.org"))
		w.zone(t, w.stranger, "example.org")
		_, err := resultOf(w.svc.Publish().Applier.Submit(t.Context(), w.operator, publish.ApplyRequest{}))
		if _, ok := errors.AsType[*model.DisruptiveError](err); !ok {
			t.Errorf("apply returned %v, want a disruptive plan", err)
		}
	})
}

func TestPublishingTokenCannotCompleteARecovery(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.published(t)
		got(resultOf(w.svc.Publish().Recovery.Recover(t.Context(), w.operator, publish.RecoverRequest{BumpEpoch: true})))(t)
		token := w.editor
		token.Scope, token.InScope = &model.TokenScope{Actions: []model.TokenAction{model.TokenPublish}}, true
		_, err := resultOf(w.svc.Publish().Applier.Submit(t.Context(), token, publish.ApplyRequest{}))
		if e, ok := errors.AsType[*model.ProblemsError](err); !ok || e.Problems[0].Code != "operator_required" {
			t.Errorf("apply returned %v, want operator_required", err)
		}
	})
}

func TestPlanHashCoversTheLiveContent(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.versions(t, 2)
		w.zone(t, w.stranger, "example.net")
		review := func() publish.ApplyRequest {
			plan := got(resultOf(w.svc.Publish().Applier.Submit(t.Context(), w.operator, publish.ApplyRequest{DryRun: true})))(t).Plan
			return publish.ApplyRequest{ExpectedContentHash: plan.PlanHash, AcceptDisruption: true}
		}
		reviewed := review()
		w.rollback(t, publish.RollbackRequest{AcceptDisruption: true})
		_, err := resultOf(w.svc.Publish().Applier.Submit(t.Context(), w.operator, reviewed))
		if _, ok := errors.AsType[*model.PlanChangedError](err); !ok {
			t.Fatalf("apply returned %v, want a changed plan", err)
		}
		w.apply(t, review())
	})
}

func TestRolledBackRecordStaysMarkedWithAnotherTTL(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.published(t)
		bad := w.record(t, w.editor, "example.com", "www", "AAAA", "2001:db8::1")
		w.apply(t, publish.ApplyRequest{})
		w.rollback(t, publish.RollbackRequest{AcceptDisruption: true})
		succeeds(t, w.svc.Edit().Records.Delete(t.Context(), w.editor, "example.com", bad.ID, model.Any))
		got(w.svc.Edit().Records.AddRecord(t.Context(), w.editor, "example.com", edit.RecordInput{Name: "www", Type: "AAAA", Content: "2001:db8::1", TTL: 77}))(t)
		w.wantUndone(t, "rolled_back")
	})
}

func TestDiscardAfterZoneRollbackKeepsDescriptions(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.published(t)
		for _, description := range []string{"first", "second"} {
			w.setRules(t, w.editor, "example.com", zone.Rule{Expression: "true", Action: zone.ActionLog, Description: description})
			w.record(t, w.editor, "example.com", description, "TXT", "text")
			w.apply(t, publish.ApplyRequest{AcceptDisruption: true})
		}
		w.rollback(t, publish.RollbackRequest{Scope: only("example.com"), Discard: true, AcceptDisruption: true})
		if r := got(w.svc.History().ZoneHistory.Load(t.Context(), w.editor, "example.com", history.LoadRequest{DryRun: true}))(t); len(r.Zones) > 0 {
			t.Errorf("discard would make the edits %+v", r.Zones[0].Edits)
		}
	})
}

func TestEmergencyRollbackToTheLiveVersionEndsATrial(t *testing.T) {
	fleets(t, 1, func(f *fleet) {
		t := f.t
		f.world.record(t, f.editor, "example.com", "bad", "TXT", "text")
		trial := &rollout.RolloutRequest{Mode: rollout.RolloutCoordinated, ConfirmWindow: new(time.Minute)}
		f.commit(got(resultOf(f.svc.Publish().Applier.Submit(t.Context(), f.operator, publish.ApplyRequest{Rollout: trial})))(t).Rollout.Ref)
		res := got(resultOf(f.svc.Publish().Rollbacks.Submit(t.Context(), f.operator, publish.RollbackRequest{Version: 1, Emergency: true})))(t)
		if ro := f.row().Rollout; !res.RolledBack || res.Version != 1 || !strings.Contains(ro.Reason, "emergency") {
			t.Errorf("got %+v with rollout %+v", res, ro)
		}
	})
}

func TestPruneRetainsTheRollbackTargetOfABake(t *testing.T) {
	fleets(t, 1, func(f *fleet) {
		t, method := f.t, coordinated(time.Minute)
		method.Trial.Bake = new("2h")
		f.edit()
		ref := got(resultOf(f.svc.Publish().Applier.Submit(t.Context(), f.operator, publish.ApplyRequest{AcceptDisruption: true, Rollout: method})))(t).Rollout.Ref
		f.commit(ref)
		f.confirm(ref)
		for range 3 {
			f.edit()
			f.apply(t, publish.ApplyRequest{AcceptDisruption: true})
		}
		f.clock.advance(time.Hour)
		res := got(f.svc.History().History.Prune(t.Context(), f.operator, history.PruneRequest{Keep: 1}))(t)
		if len(res.Versions) != 1 || res.Versions[0] != 3 {
			t.Errorf("pruned %v, want only version 3", res.Versions)
		}
	})
}

func TestDefaultRollbackDoesNotUndoAZoneRollback(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.versions(t, 2)
		w.rollback(t, publish.RollbackRequest{Scope: only("example.com"), AcceptDisruption: true})
		_, err := resultOf(w.svc.Publish().Rollbacks.Submit(t.Context(), w.operator, publish.RollbackRequest{}))
		wantTargetError(t, err, model.CodeParentUndone)
		w.rollback(t, publish.RollbackRequest{Version: 2, AcceptDisruption: true})
	})
}

func TestRollbackOfANameThatAnotherWorkspaceHoldsIsDisruptive(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.published(t)
		succeeds(t, w.svc.Edit().Zones.DeleteZone(t.Context(), w.operator, "example.com"))
		w.apply(t, publish.ApplyRequest{AcceptDisruption: true})
		w.zone(t, w.stranger, "example.com")
		_, err := resultOf(w.svc.Publish().Rollbacks.Submit(t.Context(), w.operator, publish.RollbackRequest{Scope: only("example.com")}))
		if _, ok := errors.AsType[*model.DisruptiveError](err); !ok {
			t.Errorf("rollback returned %v, want a disruptive plan", err)
		}
	})
}
