package controlplane_test

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/status"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

func succeeds(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// got returns a function that returns v, or fails the test if err is not nil.
func got[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		succeeds(t, err)
		return v
	}
}

func only(zones ...string) *build.Scope { return &build.Scope{Zones: zones} }

func (w *world) setRules(t *testing.T, p model.Principal, name string, rules ...zone.Rule) {
	t.Helper()
	got(edit.ObjectsOf(w.svc.Edit().Zones, kinds.Ruleset).Put(t.Context(), p, name, "custom", rules, model.Any))(t)
}

func (w *world) breakZone(t *testing.T, p model.Principal, name string) {
	w.setRules(t, p, name, zone.Rule{Expression: `in_list(ip.src, "absent")`, Action: zone.ActionBlock})
}

func (w *world) wantState(t *testing.T, p model.Principal, name, want string) model.ZoneState {
	t.Helper()
	zones := got(w.svc.Status().ZoneStatus(t.Context(), p, name))(t).Zones.Items
	if len(zones) != 1 || zones[0].State != want {
		t.Fatalf("%s: got %+v, want state %s", name, zones, want)
	}
	return zones[0]
}

func wantTargetError(t *testing.T, err error, code string) {
	t.Helper()
	if e, ok := errors.AsType[*model.TargetError](err); !ok || e.Code != code {
		t.Errorf("got %v, want %s", err, code)
	}
}

func (w *world) wantUndone(t *testing.T, how string) {
	t.Helper()
	_, err := resultOf(w.svc.Publish().Applier.Submit(t.Context(), w.operator, publish.ApplyRequest{}))
	if e, ok := errors.AsType[*model.DisruptiveError](err); !ok || e.Plan.Zones[0].Undone != how {
		t.Fatalf("apply returned %v, want a plan marked %s", err, how)
	}
	w.wantState(t, w.viewer, "example.com", model.ZoneRolledBack)
}

func TestRolledBackEditNeedsConsent(t *testing.T) {
	for _, scope := range []*build.Scope{nil, only("example.com")} {
		databases(t, func(t *testing.T, w *world) {
			w.published(t)
			addBad := func() string { return w.record(t, w.editor, "example.com", "www", "AAAA", "2001:db8::1").ID }
			remove := func(id string) {
				succeeds(t, w.svc.Edit().Records.Delete(t.Context(), w.editor, "example.com", id, model.Any))
			}
			bad := addBad()
			w.apply(t, publish.ApplyRequest{})
			w.rollback(t, publish.RollbackRequest{Scope: scope, AcceptDisruption: true})
			w.wantUndone(t, "rolled_back")
			w.record(t, w.editor, "example.com", "other", "TXT", "unrelated")
			w.wantUndone(t, "rolled_back")

			remove(bad)
			w.apply(t, publish.ApplyRequest{})
			bad = addBad()
			w.wantUndone(t, "rolled_back")

			// Publishing the edit with consent clears the mark.
			w.apply(t, publish.ApplyRequest{AcceptDisruption: true})
			remove(bad)
			w.apply(t, publish.ApplyRequest{AcceptDisruption: true})
			addBad()
			w.wantState(t, w.viewer, "example.com", model.ZonePending)
		})
	}
}

func TestZoneRollbackWalksBack(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.versions(t, 4)
		w.rollback(t, publish.RollbackRequest{AcceptDisruption: true}) // version 4 is no ancestor from now on
		w.zone(t, w.stranger, "example.net")
		w.apply(t, publish.ApplyRequest{Scope: only("example.net"), Message: "about example.net"})
		id, r := w.wantState(t, w.viewer, "example.com", model.ZoneRolledBack).ID, publish.RollbackRequest{Scope: only("example.com"), AcceptDisruption: true}
		for _, want := range []string{"192.0.2.2", "192.0.2.1"} {
			w.rollback(t, r)
			if snap := w.opens(t, trust(t, w.key)).Snapshot(); snap.Len() != 2 || snap.Zone(id).Records[0].Content != want {
				t.Fatalf("got %s, want both zones and %s", snap.JSON(), want)
			}
		}
		_, err := resultOf(w.svc.Publish().Rollbacks.Submit(t.Context(), w.operator, r))
		wantTargetError(t, err, model.CodeNoParent)

		zones := w.svc.History().ZoneHistory
		first := got(zones.Versions(t.Context(), w.viewer, "example.com", false, model.Page{Limit: 2}))(t)
		rest := got(zones.Versions(t.Context(), w.viewer, "example.com", false, model.Page{After: first.Next}))(t)
		if v := first.Items[0]; v.Version != 7 || !v.Live || v.RestoredFrom != 1 || v.CreatedBy != "" || len(rest.Items) != 4 {
			t.Errorf("history: %+v, then %+v", first, rest)
		}
	})
}

func TestRollbackDiscardsOnlyAffectedZones(t *testing.T) {
	fleets(t, 1, func(f *fleet) {
		t := f.t
		f.zone(t, f.stranger, "removed.example")
		f.zone(t, f.stranger, "pending.example")
		f.apply(t, publish.ApplyRequest{})
		f.edit()
		f.zone(t, f.stranger, "added.example")
		f.ok(f.svc.Edit().Zones.DeleteZone(t.Context(), f.stranger, "removed.example"))
		f.apply(t, publish.ApplyRequest{AcceptDisruption: true})
		f.world.record(t, f.stranger, "pending.example", "new", "TXT", "kept")

		r := publish.RollbackRequest{Discard: true, AcceptDisruption: true, Rollout: coordinated(0), IdempotencyKey: "once"}
		f.commit(f.rollback(t, r).Rollout.Ref)
		if again := f.rollback(t, r); !again.Replayed || len(again.Discarded.Zones) != 3 || len(f.audited(t, "zone.discard")) != 3 {
			t.Errorf("replay: %+v", again)
		}
		f.wantState(t, f.stranger, "removed.example", model.ZoneLive)
		if plan := got(f.svc.History().Reviewer.Plan(t.Context(), f.operator, history.PlanRequest{}))(t).Plan; plan.Changes != 1 || plan.Zones[0].Name.String() != "pending.example" {
			t.Errorf("plan:\n%s", plan.Text(false))
		}
	})
}

func TestHistoryStaysWithTheFormerOwner(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		ctx, zones := t.Context(), w.svc.History().ZoneHistory
		old := w.published(t)
		succeeds(t, w.svc.Edit().Zones.DeleteZone(ctx, w.editor, "example.com"))
		w.zone(t, w.stranger, "example.com")
		_, _, err := zones.Export(ctx, w.stranger, "example.com", 1)
		wantTargetError(t, err, model.CodeZoneAbsent)
		_, err = zones.Load(ctx, w.stranger, string(old.ID), history.LoadRequest{Version: 1, DryRun: true})
		wantError(t, "restore by ID", err, model.ErrNotFound)
		_, err = zones.Load(ctx, w.editor, "example.com", history.LoadRequest{Version: 1})
		if p := problems(t, "restore", err); p[0].Code != "zone_taken" {
			t.Errorf("restore: %+v", p)
		}
		// The combined result would serve the name twice.
		_, err = resultOf(w.svc.Publish().Applier.Submit(ctx, w.operator, publish.ApplyRequest{Scope: &build.Scope{Workspace: "Other"}}))
		if p := problems(t, "apply", err); p[0].Code != "host_duplicate" || p[0].Workspace != "Other" {
			t.Errorf("apply: %+v", p)
		}
	})
}

func TestScopeLimits(t *testing.T) {
	w := newWorld(t)
	w.published(t)
	for _, scope := range []*build.Scope{{}, only(slices.Repeat([]string{"example.com"}, build.MaxScopeZones+1)...)} {
		_, err := resultOf(w.svc.Publish().Applier.Submit(t.Context(), w.operator, publish.ApplyRequest{Scope: scope}))
		if p := problems(t, "apply", err); p[0].Code != "scope_invalid" {
			t.Errorf("apply: %+v", p)
		}
	}
	var names []string
	for i := range 33 {
		names = append(names, w.zone(t, w.editor, fmt.Sprintf("z%d.example", i)).Name.String())
		w.apply(t, publish.ApplyRequest{})
	}
	_, err := resultOf(w.svc.Publish().Rollbacks.Submit(t.Context(), w.operator, publish.RollbackRequest{Scope: only(names...)}))
	if p := problems(t, "rollback", err); p[0].Code != "scope_invalid" {
		t.Errorf("rollback: %+v", p)
	}
}

// manyZones adds unpublished zones to a workspace without storing them.
type manyZones struct {
	*store.DB
	workspace string
}

func (m manyZones) ReadConfiguration(ctx context.Context) (zones []snapshot.ZoneInput, err error) {
	for i := range status.MaxZoneStates {
		z := &zone.Zone{ID: zone.ID(fmt.Sprintf("00000000-0000-7000-8000-%012x", i)), Name: zone.MustName(fmt.Sprintf("a%d.example", i))}
		zones = append(zones, snapshot.ZoneInput{Workspace: m.workspace, Zone: z})
	}
	stored, err := m.DB.ReadConfiguration(ctx)
	return append(zones, stored...), err
}

func TestStatusListsProblemsFirst(t *testing.T) {
	w := newWorld(t)
	w.published(t)
	w.breakZone(t, w.editor, "example.com")
	st := got(w.service(t, manyZones{w.store, w.viewer.Workspace}, nil).Status().ZoneStatus(t.Context(), w.viewer, ""))(t)
	if z := st.Zones; len(z.Items) != status.MaxZoneStates || z.Items[0].State != model.ZoneHeld ||
		z.Counts[model.ZonePending] != status.MaxZoneStates || st.Message != status.MessageBlocked {
		t.Errorf("%s %d items, counts %v, first %+v", st.Message, len(z.Items), z.Counts, z.Items[0])
	}
}

func TestRollbackToExpiredCertificate(t *testing.T) {
	w := newWorld(t)
	w.published(t)
	key := testcert.SelfSigned("www.example.com").Key
	sealedKey := string(got(os.ReadFile("../snapshot/testdata/fixture/key.age"))(t))
	for _, validity := range []time.Duration{time.Hour, 1000 * time.Hour} {
		chain := testcert.WithKey(key, &x509.Certificate{DNSNames: []string{"www.example.com"}, NotAfter: w.clock.now().Add(validity)}, nil).CertPEM
		got(edit.ObjectsOf(w.svc.Edit().Zones, kinds.TLSHost).Put(t.Context(), w.editor, "example.com", "www", zone.TLSHost{Certificate: string(chain), SealedKey: sealedKey}, model.Any))(t)
		w.apply(t, publish.ApplyRequest{AcceptDisruption: true})
	}
	w.clock.advance(2 * time.Hour)
	for _, scope := range []*build.Scope{nil, only("example.com")} {
		_, err := resultOf(w.svc.Publish().Rollbacks.Submit(t.Context(), w.operator, publish.RollbackRequest{Scope: scope, AcceptDisruption: true}))
		if p := problems(t, "rollback", err); p[0].Code != "tls_expired" || p[0].Object != "TLS host www.example.com" {
			t.Errorf("rollback: %+v", p)
		}
	}
	if res := w.rollback(t, publish.RollbackRequest{AcceptDisruption: true, AllowExpired: true}); len(res.Plan.Warnings) != 1 {
		t.Errorf("warnings: %+v", res.Plan.Warnings)
	}
}

func TestPruneRetainsVersionsInUse(t *testing.T) {
	fleets(t, 1, func(f *fleet) {
		t := f.t
		for range 6 {
			f.edit()
			f.apply(t, publish.ApplyRequest{AcceptDisruption: true})
		}
		f.rollback(t, publish.RollbackRequest{Version: 5, AcceptDisruption: true})
		open := f.rollback(t, publish.RollbackRequest{Version: 2, AcceptDisruption: true, Rollout: coordinated(0)}).Rollout
		f.clock.advance(time.Hour)
		prune := func(r history.PruneRequest) (history.PruneResult, error) {
			return f.svc.History().History.Prune(t.Context(), f.operator, r)
		}
		if res := got(prune(history.PruneRequest{Keep: 1, OlderThan: 2 * time.Hour}))(t); len(res.Versions) > 0 {
			t.Errorf("pruned young versions: %v", res.Versions)
		}
		_, err := prune(history.PruneRequest{Keep: 1, Exported: history.AuditExport{Through: f.audited(t, "config.apply")[0].ID, Entries: 1}})
		wantError(t, "a wrong export", err, history.ErrAuditExport)
		for _, dryRun := range []bool{true, false} {
			if res := got(prune(history.PruneRequest{Keep: 1, DryRun: dryRun}))(t); !slices.Equal(res.Versions, []uint64{6, 3}) || res.Bytes == 0 {
				t.Errorf("dry run %v: %+v", dryRun, res)
			}
		}
		f.commit(open.Ref)
		for _, version := range []uint64{1, 2, 4, 5, 7} {
			f.rollback(t, publish.RollbackRequest{Version: version, AcceptDisruption: true})
			f.opens(t, trust(t, f.key))
		}
		_, err = resultOf(f.svc.Publish().Rollbacks.Submit(t.Context(), f.operator, publish.RollbackRequest{}))
		wantTargetError(t, err, model.CodeVersionPruned)
	})
}
