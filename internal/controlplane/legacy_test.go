package controlplane_test

import (
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/managed"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// requiredOnly hides every optional interface of a store.
type requiredOnly struct{ control.Store }

func (w *world) released(t *testing.T, st control.Store, cohort control.Cohort) *control.Service {
	t.Helper()
	return got(control.New(control.Config{Store: st, Cohort: cohort, SigningKey: w.key, Now: w.clock.now}))(t)
}

func TestStoreWithoutOptionalInterfaces(t *testing.T) {
	simulated(t, func(t *testing.T, w *world) {
		ctx := t.Context()
		node := w.node(t, "edge")
		svc := w.released(t, requiredOnly{w.store}, nil)
		w.svc = svc
		run(t, svc)
		w.published(t)
		w.record(t, w.editor, "example.com", "api", "A", "192.0.2.2")
		w.apply(t, control.ApplyRequest{})
		if res := got(svc.Rollback(ctx, w.operator, control.RollbackRequest{AcceptDisruption: true}))(t); !res.RolledBack || res.Version != 1 {
			t.Errorf("rollback: %+v", res)
		}
		if a := got(svc.Poll(ctx, node, nodeproto.Poll{}))(t); a.Artefact == nil || a.Version != 1 {
			t.Errorf("poll: %+v", a)
		}
		if nodes := got(svc.ListNodes(ctx, w.operator))(t); len(nodes) != 1 {
			t.Errorf("nodes: %+v", nodes)
		}

		p, auto := w.operator, control.NewAutoPublisher(svc)
		for name, c := range map[string]struct{ got, want error }{
			"accounts":     {control.NewAccounts(svc).DeleteUser(ctx, p, "viewer@example.com"), control.ErrStoreUnsupported},
			"audit search": {errorOf(svc.SearchAudit(ctx, p, true, control.AuditFilter{Actor: "system"}, control.Page{})), control.ErrStoreUnsupported},
			"auto mode":    {errorOf(auto.Mode(ctx, p, p.Workspace)), control.ErrHistoryUnsupported},
			"auto step":    {auto.Step(ctx), nil},
			"certificates": {errorOf(svc.Certificates().Poll(ctx, node, managed.Poll{Nonce: strings.Repeat("a", managed.NonceLength)})), control.ErrNoRoute},
			"evidence":     {errorOf(svc.Evidence().Terms(ctx, node, "id")), control.ErrNoRoute},
			"history":      {errorOf(control.NewZoneHistory(svc).Versions(ctx, p, "example.com", false, control.Page{})), control.ErrHistoryUnsupported},
			"retention":    {errorOf(control.NewRetention(svc).Prune(ctx, p, control.PruneRequest{Keep: 1})), control.ErrHistoryUnsupported},
			"session":      {errorOf(control.NewSessions(svc).Authenticate(ctx, strings.Repeat("a", 43))), control.ErrUnauthenticated},
			"site":         {errorOf(control.NewSetup(svc).AddSite(ctx, p, control.SiteRequest{Host: "app.example.com", Origins: []string{"https://origin.example.net"}})), control.ErrSyncUnsupported},
			"traffic":      {errorOf(svc.Traffic().Zone(ctx, p, "example.com")), control.ErrStoreUnsupported},
		} {
			wantError(t, name, c.got, c.want)
		}
		for code, err := range map[string]error{
			"rollout_unavailable": errorOf(svc.LabelNode(ctx, p, "edge", map[string]string{"site": "a"})),
			"impact_unavailable":  errorOf(svc.Evidence().PlanImpact(ctx, p, control.PlanRequest{})),
		} {
			if found := problems(t, code, err); found[0].Code != code {
				t.Errorf("got %+v, want %s", found, code)
			}
		}
	})
}

func errorOf[T any](_ T, err error) error { return err }

func TestStagesAreRefusedIfTheStoreWouldIgnoreThem(t *testing.T) {
	f := newFleet(t, newWorld(t), 2)
	f.edit()
	r := coordinated(time.Minute)
	r.Trial.Stages = new("1")
	_, err := f.released(t, requiredOnly{f.store}, f.cohort).Apply(t.Context(), f.operator, control.ApplyRequest{AcceptDisruption: true, Rollout: r})
	if found := problems(t, "apply", err); found[0].Code != "rollout_unavailable" || f.row().Rollout != nil {
		t.Errorf("problems: %+v, rollout: %+v", found, f.row().Rollout)
	}
}

func TestReleasedRecoveryNeedsNoConsentToDisruption(t *testing.T) {
	w := newWorld(t)
	w.svc = w.released(t, w.store, nil)
	w.published(t)
	lost := control.AheadNode{Node: "edge", Epoch: 1, Generation: 5, Version: 5, SeenAt: w.clock.now()}
	lost.Activation = got(seal.ActivateStored(w.key, w.key.ID(), func() seal.Activation {
		a := w.opens(t, trust(t, w.key)).Activation()
		a.Generation, a.Version, a.ContentHash = 5, 5, strings.Repeat("0", 64)
		return a
	}()))(t)
	got(w.store.RecordAhead(t.Context(), lost, control.AuditEntry{ID: model.NewID(), At: lost.SeenAt, Action: "test"}))(t)
	got(w.svc.Recover(t.Context(), w.operator, control.RecoverRequest{BumpEpoch: true}))(t)
	if res := w.apply(t, control.ApplyRequest{}); !res.Applied {
		t.Errorf("apply: %+v", res)
	}
}
