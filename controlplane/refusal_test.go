package controlplane_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// predictedHarm has an effect on a name of example.com, and on another zone's alias for it.
func predictedHarm() rollout.NodeEvidence {
	lost := evidence.ImpactEffect{
		Kind: evidence.KindQuery, Zone: "example.com", Name: "alias.example.net", Type: "A",
		Before: "answered", After: "NXDOMAIN", Harmful: true, Samples: 77, Volume: 77,
	}
	own := lost
	own.Name, own.Volume = "www.example.com", 1
	return rollout.NodeEvidence{Impact: &rollout.Impact{Effects: []evidence.ImpactEffect{lost, own}}}
}

// wantReason checks the state of example.com, and that its reason reveals nothing about example.net.
func (w *world) wantReason(t *testing.T, state, reason string) {
	t.Helper()
	z := w.wantState(t, w.viewer, "example.com", state)
	if text := fmt.Sprint(z.Problems); !strings.Contains(text, reason) || strings.Contains(text, "example.net") || strings.Contains(text, "gdn ") {
		t.Errorf("got %s, want the reason %q", text, reason)
	}
}

func TestZoneThatReplayRefusedIsRejected(t *testing.T) {
	fleets(t, 1, func(f *fleet) {
		t, auto, node := f.t, f.svc.NewAutoPublisher(), f.members[0]
		f.zone(t, f.stranger, "example.net")
		ro := f.propose(time.Minute)
		got(f.svc.Rollout().Evidence.Report(t.Context(), node, string(ro.ID), predictedHarm()))(t)
		f.ok(f.cohort.Nack(t.Context(), ro.Ref, barrier.MemberID(node.NodeID), f.boots[node.NodeID], "harm"))
		f.ok(f.cohort.Abort(t.Context(), ro.Ref, barrier.ByClaim(f.token), "refused"))
		f.wantReason(t, model.ZoneRejected, "www.example.com A: answered → NXDOMAIN")
		f.wantState(t, f.stranger, "example.net", model.ZonePending)

		f.enableAutoPublish(t, rollout.ClusterSettingsEdit{Rollout: new(rollout.RolloutCoordinated)})
		f.settle(t, auto)
		if next := f.row().Rollout; !next.Open() {
			t.Error("the refusal of one zone paused automatic publishing")
		}
	})
}
