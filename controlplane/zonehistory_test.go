package controlplane_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/seal"
)

func TestZoneSourcesFollowAncestry(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		describe := func(text string) {
			r := rule("/a")
			r.Description = text
			w.setRules(t, w.editor, "example.com", r)
		}
		wantDescription := func(version uint64, text string) {
			t.Helper()
			doc, _, err := w.svc.History().ZoneHistory.Export(t.Context(), w.viewer, "example.com", version)
			if err != nil || !strings.Contains(string(doc), text) {
				t.Errorf("version %d lacks %q: %s, %v", version, text, doc, err)
			}
		}
		w.published(t)
		describe("original")
		w.apply(t, publish.ApplyRequest{AcceptDisruption: true})
		describe("undone")
		bad := w.record(t, w.editor, "example.com", "bad", "TXT", "x")
		w.apply(t, publish.ApplyRequest{})
		w.rollback(t, publish.RollbackRequest{AcceptDisruption: true})
		succeeds(t, w.svc.Edit().Records.Delete(t.Context(), w.editor, "example.com", bad.ID, model.Any))
		w.zone(t, w.stranger, "example.net")
		w.apply(t, publish.ApplyRequest{Scope: only("example.net")})
		wantDescription(3, "undone")
		wantDescription(4, "original")

		// An apply that includes the zone publishes the description again.
		w.rollback(t, publish.RollbackRequest{Version: 2, AcceptDisruption: true})
		w.apply(t, publish.ApplyRequest{AcceptDisruption: true})
		wantDescription(5, "undone")
	})
}

func TestPlanWarnsThatANewKeyPreventsRollbacks(t *testing.T) {
	w := newWorld(t)
	w.published(t)
	old := w.key
	w.key = got(seal.GenerateSigningKey())(t)
	plan := got(w.service(t, w.store, nil).History().Reviewer.Plan(t.Context(), w.operator, history.PlanRequest{}))(t).Plan
	if len(plan.Warnings) != 1 || plan.Warnings[0].Code != model.CodeVersionUnverified {
		t.Errorf("warnings: %+v", plan.Warnings)
	}
	w.svc = w.service(t, w.store, func(c *controlplane.Config) { c.RetiredKeys = trust(t, old) })
	if plan := got(w.svc.History().Reviewer.Plan(t.Context(), w.operator, history.PlanRequest{}))(t).Plan; len(plan.Warnings) != 0 {
		t.Errorf("with the old key: %+v", plan.Warnings)
	}
}

func TestPruneRetainsTheLastVersionsOfEachZone(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.zone(t, w.stranger, "busy.example")
		w.zone(t, w.editor, "quiet.example")
		for i, name := range strings.Fields("quiet quiet quiet busy quiet busy busy busy busy busy") {
			p := map[string]model.Principal{"quiet": w.editor, "busy": w.stranger}[name]
			w.record(t, p, name+".example", "a", "TXT", strings.Repeat("x", i+1))
			w.apply(t, publish.ApplyRequest{})
		}
		w.clock.advance(time.Hour)
		res := got(w.svc.History().History.Prune(t.Context(), w.operator, history.PruneRequest{OlderThan: time.Minute}))(t)
		if !slices.Equal(res.Versions, []uint64{7, 6, 1}) {
			t.Errorf("pruned %v", res.Versions)
		}
		for range 2 {
			w.rollback(t, publish.RollbackRequest{Scope: only("quiet.example"), AcceptDisruption: true})
		}
	})
}
