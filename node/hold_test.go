package node_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/node"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// fillableDir is a state directory that accepts only empty files while full is set.
type fillableDir struct {
	*durable.Dir
	full bool
}

// withVersions returns the directory and agent of a node that has installed versions 1 to n.
func withVersions(t *testing.T, s signer, h *host, n uint64) (*fillableDir, *node.Agent) {
	opened, err := durable.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { opened.Close() })
	d := &fillableDir{Dir: opened}
	d.AfterStep(func(name string, _ durable.Step) error {
		if d.full && !strings.HasPrefix(name, "hold.") {
			return syscall.ENOSPC
		}
		return nil
	})
	src := &source{}
	for v := range n {
		src.answers = append(src.answers, offers(s, s.artefact(v+1, v+1)))
	}
	return d, runIn(t, d.Dir, s.trust(), h, src)
}

func TestHoldChoosesAmongIntactRecentVersions(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		h := &host{}
		d, a := withVersions(t, testSigner(1), h, 11)
		res, err := a.Hold(t.Context(), node.HoldRequest{DryRun: true})
		if err != nil || !slices.Equal(res.Stored, []uint64{10, 9, 8, 7}) || len(res.Plan.Zones) != 1 {
			t.Fatalf("got %+v, %v", res, err)
		}
		path := filepath.Join(d.Path(), "slot-1-9")
		raw, _ := os.ReadFile(path)
		if err := os.WriteFile(path, raw[:len(raw)-1], 0o600); err != nil {
			t.Fatal(err)
		}
		for i, step := range []struct {
			req     node.HoldRequest
			refused bool
			serves  uint64
		}{
			{node.HoldRequest{Version: 6}, true, 11},
			{node.HoldRequest{Version: 9}, true, 11},
			{node.HoldRequest{}, false, 10},
			{node.HoldRequest{}, false, 10},
			{node.HoldRequest{Version: 7}, false, 7},
			{node.HoldRequest{Release: true}, false, 11},
		} {
			if _, err := a.Hold(t.Context(), step.req); (err != nil) != step.refused || h.serving() != step.serves {
				t.Errorf("step %d: serves version %d, with error %v", i, h.serving(), err)
			}
		}
	})
}

func TestHoldKeepsTheMarkAcrossARestartOnAFullDisk(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := testSigner(1)
		d, a := withVersions(t, s, &host{}, 3)
		d.full = true
		if res, err := a.Hold(t.Context(), node.HoldRequest{Version: 1}); err != nil || res.Unsaved != "" {
			t.Fatalf("got %+v, %v", res, err)
		}
		h, src := &host{}, &source{answers: []answer{offers(s, s.artefact(2, 2))}}
		runIn(t, d.Dir, s.trust(), h, src)
		if got := h.versions(); !slices.Equal(got, []uint64{1}) {
			t.Errorf("served versions %v", got)
		}
		if ack := src.lastAck(t); !ack.Held || ack.Version != 1 || ack.Error.Code != seal.CodeStaleGeneration {
			t.Errorf("after a replay, acknowledged %+v, %+v", ack, ack.Error)
		}

		restored := func(nodeproto.Poll) (nodeproto.Answer, error) { return nodeproto.Answer{}, nodeproto.ErrAhead }
		src = &source{answers: []answer{restored}}
		runIn(t, d.Dir, s.trust(), h, src)
		if ack := src.lastAck(t); ack.Activation != s.artefact(3, 3).Activation {
			t.Errorf("a restored control plane got proof of generation %d, want 3", ack.Generation)
		}
	})
}

func TestHoldDuringATrialEndsWithItsRevert(t *testing.T) {
	inCluster(t, 1, sealed, func(c *cluster, nodes []*member) {
		m := nodes[0]
		c.onTrial(c.propose(2, testWindow), m)
		if _, err := m.agent.Hold(t.Context(), node.HoldRequest{}); err != nil || m.host.serving() != 1 {
			t.Errorf("serves version %d, with error %v", m.host.serving(), err)
		}
		c.ends(barrier.Reverted, "")
		c.until("the hold ends", func() bool { return !m.agent.Status().Held })
		c.serves(1, m)
	})
}

func TestFullDiskServesEveryVersionAndStoresTheLastLater(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, h := testSigner(1), &host{}
		d, _ := withVersions(t, s, &host{}, 2)
		d.full = true
		unrelated, undo := s.artefact(3, 3), s.artefact(1, 4)
		src := &source{answers: []answer{offers(s, unrelated), offers(s, undo), func(p nodeproto.Poll) (nodeproto.Answer, error) {
			d.full = false
			return offers(s, unrelated)(p) // now a replay
		}}}
		runIn(t, d.Dir, s.trust(), h, src)
		if got := h.versions(); !slices.Equal(got, []uint64{2, 3, 1}) {
			t.Fatalf("served versions %v", got)
		}
		if ack := src.acks[2]; ack.Generation != 4 || ack.Error.Code != "disk_failed" {
			t.Errorf("acknowledged the undo with %+v, %+v", ack, ack.Error)
		}
		if why := src.lastAck(t).Error; why != nil {
			t.Errorf("with free space, the node reports %+v", why)
		}
		if got := runIn(t, d.Dir, s.trust(), h, &source{}).Status().Generation; got != 4 {
			t.Errorf("restarted with generation %d", got)
		}
	})
}
