package controlplane_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/undo"
	"github.com/guardyn-edge/guardyn/internal/sys/memory"
	"github.com/guardyn-edge/guardyn/protocol/footprint"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// withMemory replaces the control plane with a new process that has the given MiB.
func (w *world) withMemory(t *testing.T, mib int64) {
	w.svc = w.service(t, w.open(t), func(c *controlplane.Config) { c.Memory = memory.NewBudget(mib << 20) })
}

// saveList gives a zone a list of about the given size.
func (w *world) saveList(t *testing.T, p model.Principal, name string, kib int) {
	t.Helper()
	list := zone.List{Kind: zone.ListString}
	for i := range kib {
		list.Items = append(list.Items, fmt.Sprintf("%01021d", i))
	}
	got(edit.ObjectsOf(w.svc.Edit().Zones, kinds.List).Put(t.Context(), p, name, "l", list, model.Any))(t)
}

func wantNoMemory(t *testing.T, err error, zone, limit string) {
	t.Helper()
	if p := problems(t, "publishing", err)[0]; p.Code != footprint.Code || p.Zone != zone || !strings.Contains(p.Message, limit) {
		t.Errorf("got %+v, want a refusal of %s that names %q", p, zone, limit)
	}
}

func TestDraftsBeyondMemoryHoldUpNobodyElse(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		ctx := t.Context()
		w.zone(t, w.editor, "a.example")
		w.zone(t, w.editor, "b.example")
		w.record(t, w.editor, "a.example", "www", "A", "192.0.2.1")
		w.zone(t, w.stranger, "other.example")
		w.published(t)
		w.saveList(t, w.editor, "a.example", 120)
		w.saveList(t, w.editor, "b.example", 120)
		w.withMemory(t, 8) // for one of them
		for range 2 {      // the second read uses the cache
			_, err := resultOf(w.svc.Publish().Applier.Submit(ctx, w.operator, publish.ApplyRequest{}))
			wantNoMemory(t, err, "a.example", "the limit is 4 MiB on the control plane")
		}
		w.wantState(t, w.editor, "b.example", "held")

		w.record(t, w.stranger, "other.example", "new", "A", "192.0.2.2")
		if res := w.apply(t, publish.ApplyRequest{HoldBroken: true}); len(res.Plan.Zones) != 1 || len(res.Plan.Held) != 2 {
			t.Errorf("holding them gives the plan %+v", res.Plan)
		}
		// The zone itself still takes change sets and rollbacks.
		changed := w.addText(t, w.svc.Publish(), "a.example", "x")
		w.awaitChange(t, changed.ID, change.Published)
		got(resultOf(w.svc.Publish().Rollbacks.Submit(ctx, w.operator, publish.RollbackRequest{Scope: only("a.example"), AcceptDisruption: true})))(t)

		// One at a time they fit, and nothing was lost.
		w.apply(t, publish.ApplyRequest{Scope: only("a.example"), AcceptDisruption: true})
		w.apply(t, publish.ApplyRequest{Scope: only("b.example")})
		w.withMemory(t, 1024)
		if res := w.apply(t, publish.ApplyRequest{}); res.Reason != publish.ReasonNoChanges {
			t.Errorf("the saved zones differ from the live ones: %+v", res.Plan)
		}
	})
}

func TestShrinkingAndRollingBackNeedNoMemory(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		ctx := t.Context()
		w.published(t)
		w.saveList(t, w.editor, "example.com", 400)
		w.apply(t, publish.ApplyRequest{})
		w.withMemory(t, 1)
		w.saveList(t, w.editor, "example.com", 410)
		_, err := resultOf(w.svc.Publish().Applier.Submit(ctx, w.operator, publish.ApplyRequest{}))
		wantNoMemory(t, err, "example.com", "on the control plane")

		w.saveList(t, w.editor, "example.com", 300)
		w.apply(t, publish.ApplyRequest{AcceptDisruption: true})
		for _, r := range []publish.RollbackRequest{{Scope: only("example.com")}, {Version: 1}, {Version: 2}} {
			r.AcceptDisruption = true
			got(resultOf(w.svc.Publish().Rollbacks.Submit(ctx, w.operator, r)))(t)
		}
	})
}

func TestUndoOfADeletionFitsOrNamesARollback(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		ctx, names := t.Context(), []string{"a.example", "b.example"}
		w.published(t)
		for _, name := range names {
			w.zone(t, w.editor, name)
			w.saveList(t, w.editor, name, 150)
		}
		before := w.apply(t, publish.ApplyRequest{})
		for _, name := range names {
			succeeds(t, w.svc.Edit().Zones.DeleteZone(ctx, w.operator, name))
		}
		w.apply(t, publish.ApplyRequest{AcceptDisruption: true})
		w.withMemory(t, 8)
		_, err := w.svc.Undo().Undo(ctx, w.operator, undo.Request{DryRun: true})
		why, refused := errors.AsType[*change.Reason](err)
		if !refused || !strings.Contains(why.Problems[0].Message, "gdn rollback v2 --emergency --zone") {
			t.Fatalf("got %v, want a refusal that names the rollback", err)
		}

		// A node has room for the zones, but not for a second copy to replay.
		w.withMemory(t, 16)
		ack := nodeproto.Ack{Boot: strings.Repeat("a", 32), Build: &nodeproto.Build{Memory: 8 << 20}}
		succeeds(t, w.svc.Fleet().Delivery.Ack(ctx, w.node(t, "small"), ack))
		got(w.svc.Undo().Undo(ctx, w.operator, undo.Request{Change: "v3"}))(t)
		if w.liveRow(t).ContentHash != before.ContentHash {
			t.Error("the zones are not back")
		}
	})
}

func TestPublicationMustFitTheSmallestNode(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		ctx := t.Context()
		w.zone(t, w.stranger, "other.example")
		w.published(t)
		for name, bytes := range map[string]int64{"large": 1 << 30, "small": 2 << 20, "released": 0} {
			ack := nodeproto.Ack{Boot: strings.Repeat("a", 32), Build: &nodeproto.Build{Memory: bytes}}
			succeeds(t, w.svc.Fleet().Delivery.Ack(ctx, w.node(t, name), ack))
		}
		w.saveList(t, w.stranger, "other.example", 300)
		w.saveList(t, w.editor, "example.com", 10)
		_, err := resultOf(w.svc.Publish().Applier.Submit(ctx, w.operator, publish.ApplyRequest{}))
		wantNoMemory(t, err, "other.example", "on node small")
		if n := len(problems(t, "publishing", err)); n != 1 {
			t.Errorf("%d zones are blamed, want only the larger one", n)
		}
		w.apply(t, publish.ApplyRequest{Scope: only("example.com")})
	})
}

func TestNodeThatWasTooSmallToJoinStopsNoChange(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.published(t)
		w.saveList(t, w.editor, "example.com", 300)
		w.apply(t, publish.ApplyRequest{})
		ack := nodeproto.Ack{Boot: strings.Repeat("a", 32), Build: &nodeproto.Build{Memory: 2 << 20}}
		succeeds(t, w.svc.Fleet().Delivery.Ack(t.Context(), w.node(t, "small"), ack))
		w.saveList(t, w.editor, "example.com", 400)
		w.apply(t, publish.ApplyRequest{AcceptDisruption: true})
	})
}
