package controlplane_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/autopublish"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

// settle runs the publishers concurrently, for long enough to publish whatever they would.
func (w *world) settle(t *testing.T, publishers ...*autopublish.Publisher) {
	for range 2 {
		w.clock.advance(time.Minute)
		var wg sync.WaitGroup
		for _, p := range publishers {
			wg.Go(func() {
				if err := p.Step(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
	}
}

func (w *world) enableAutoPublish(t *testing.T, e rollout.ClusterSettingsEdit) {
	e.Revision, e.Policy.AutoPublish = got(w.svc.Rollout().Settings.ClusterSettings(t.Context(), w.operator))(t).Revision, new("safe")
	got(w.svc.Rollout().Settings.PutClusterSettings(t.Context(), w.operator, e))(t)
}

func TestAutoPublishBatchesSafeChangesOnce(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.published(t)
		w.setRules(t, w.editor, "example.com", rule("/"))
		for _, name := range []string{"a.example", "b.example", "broken.example"} {
			w.zone(t, w.editor, name)
		}
		w.breakZone(t, w.editor, "broken.example")
		w.zone(t, w.stranger, "example.net")
		one, two := w.svc.NewAutoPublisher(), w.service(t, w.open(t), nil).NewAutoPublisher()
		w.settle(t, one, two)
		w.wantState(t, w.viewer, "a.example", model.ZonePending)

		w.enableAutoPublish(t, rollout.ClusterSettingsEdit{})
		succeeds(t, one.SetMode(t.Context(), w.operator, "Other", "off"))
		w.settle(t, one, two)
		for name, state := range map[string]string{
			"a.example": "live", "b.example": "live", "broken.example": "held", "example.com": "pending", "example.net": "pending",
		} {
			w.wantState(t, w.operator, name, state)
		}
		if applies := w.audited(t, "config.apply"); len(applies) != 2 || applies[0].Actor != "system" || applies[0].Target != "version 2" {
			t.Errorf("audit log: %+v", applies)
		}

		// Continuous edits delay a zone, but only for 30 seconds.
		for i, state := range []string{"pending", "pending", "live"} {
			w.record(t, w.editor, "a.example", fmt.Sprint("r", i), "TXT", "text")
			succeeds(t, one.Step(t.Context()))
			w.wantState(t, w.viewer, "a.example", state)
			w.clock.advance(15 * time.Second)
		}
	})
}

func TestAutoPublishHoldsARecordThatProxiesAServedName(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.published(t)
		w.enableAutoPublish(t, rollout.ClusterSettingsEdit{})
		for _, c := range []struct{ name, state string }{{"new", model.ZoneLive}, {"www", model.ZonePending}} {
			in := edit.RecordInput{Name: c.name, Type: "A", Content: "192.0.2.33", Proxied: true}
			got(w.svc.Edit().Records.AddRecord(t.Context(), w.editor, "example.com", in))(t)
			w.settle(t, w.svc.NewAutoPublisher())
			w.wantState(t, w.viewer, "example.com", c.state)
		}
	})
}

func TestAutoPublishNeverRetriesARevertedChange(t *testing.T) {
	fleets(t, 1, func(f *fleet) {
		t, auto := f.t, f.svc.NewAutoPublisher()
		f.enableAutoPublish(t, rollout.ClusterSettingsEdit{Rollout: new(rollout.RolloutCoordinated), ConfirmWindow: new(time.Minute)})
		f.world.record(t, f.editor, "example.com", "bad", "TXT", "text")
		f.settle(t, auto)
		trial := f.row().Rollout
		f.commit(trial.Ref)
		got(f.svc.Rollout().Rollouts.RevertRollout(t.Context(), f.operator, string(trial.ID), ""))(t)
		f.world.record(t, f.editor, "example.com", "unrelated", "TXT", "text")
		f.settle(t, auto)
		f.wantUndone(t, "reverted")

		got(f.svc.History().ZoneHistory.Load(t.Context(), f.editor, "example.com", history.LoadRequest{}))(t)
		f.world.record(t, f.editor, "example.com", "unrelated", "TXT", "text")
		f.settle(t, auto)
		if next := f.row().Rollout; next.Version != trial.Version+1 || !next.Open() {
			t.Errorf("got %+v, want a rollout of the next version", next)
		}
	})
}

func TestZonesThatNodesRefusedAreRejected(t *testing.T) {
	fleets(t, 1, func(f *fleet) {
		t, auto, node := f.t, f.svc.NewAutoPublisher(), f.members[0].NodeID
		f.enableAutoPublish(t, rollout.ClusterSettingsEdit{Rollout: new(rollout.RolloutCoordinated)})
		f.zone(t, f.editor, "a.example")
		f.zone(t, f.stranger, "b.example")
		f.zone(t, f.stranger, "good.example")
		f.settle(t, auto)
		ref := f.row().Rollout.Ref
		f.ok(f.cohort.Claim(t.Context(), f.token))
		f.ok(f.cohort.Nack(t.Context(), ref, barrier.MemberID(node), f.boots[node], "compile: zone a.example: first\nzone b.example: second"))
		f.ok(f.cohort.Abort(t.Context(), ref, barrier.ByClaim(f.token), "refused"))
		for name, why := range map[string]string{"a.example": "first", "b.example": "second"} {
			if z := f.wantState(t, f.operator, name, model.ZoneRejected); z.Problems[0].Message != "nodes refused version 2 because of this zone: "+why {
				t.Errorf("%s: %+v", name, z.Problems)
			}
		}
		f.settle(t, auto)
		f.commit(f.row().Rollout.Ref)
		f.wantState(t, f.stranger, "good.example", model.ZoneLive)
		f.wantState(t, f.stranger, "b.example", model.ZoneRejected)
	})
}
