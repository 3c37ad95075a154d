package controlplane_test

import (
	"context"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/feature"
)

// replayingStore answers every preview on behalf of its nodes.
type replayingStore struct {
	*store.DB
	report   rollout.NodeEvidence
	previews int
}

func (s *replayingStore) AddPreview(ctx context.Context, o rollout.Observation, signed string) error {
	s.previews++
	if err := s.DB.AddPreview(ctx, o, signed); err != nil {
		return err
	}
	return s.PutEvidenceReport(ctx, o.ID, o.Nodes[0], rollout.EvidenceReport{At: o.CreatedAt, Evidence: s.report})
}

func TestAutoPublishReportsAWithheldZone(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.published(t)
		nodes := &replayingStore{DB: w.open(t), report: predictedHarm()}
		svc := w.service(t, nodes, nil)
		auto := svc.NewAutoPublisher()
		build := &nodeproto.Build{Version: "v", Features: feature.Names()}
		node := w.node(t, "edge")
		settle := func() {
			succeeds(t, svc.Fleet().Delivery.Ack(t.Context(), node, nodeproto.Ack{Boot: strings.Repeat("a", 32), Build: build}))
			w.settle(t, auto)
		}
		w.enableAutoPublish(t, rollout.ClusterSettingsEdit{Policy: rollout.PolicyEdit{RequireReplay: new("on")}})
		for edits, name := range []string{"first", "second"} {
			w.record(t, w.editor, "example.com", name, "TXT", "text")
			w.wantState(t, w.viewer, "example.com", model.ZonePending)
			settle()
			settle()
			w.wantReason(t, model.ZoneRejected, "www.example.com A: answered → NXDOMAIN")
			if nodes.previews != edits+1 {
				t.Errorf("%d replays for %d edits", nodes.previews, edits+1)
			}
		}
		nodes.report.Impact = &rollout.Impact{Queries: 1} // a replay without samples would prove nothing
		w.record(t, w.editor, "example.com", "third", "TXT", "text")
		settle()
		z := w.wantState(t, w.viewer, "example.com", model.ZoneLive)
		if left := got(w.store.ZoneAttempts(t.Context(), []zone.ID{z.ID}))(t); len(left) > 0 {
			t.Errorf("the publication left %+v", left)
		}
	})
}
