package fleet

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

const (
	// maxBoots limits how many processes of one node can cause a recheck within repeatAfter.
	maxBoots = 64
	// joinTimeout limits how long an undrain waits for the node to register as a voter.
	joinTimeout  = 10 * time.Second
	joinInterval = 20 * time.Millisecond
)

// RequestRecheck makes the node's current or next poll of this process return Answer.Recheck.
func (r *Reports) RequestRecheck(id string) {
	select {
	case r.rechecks(id) <- struct{}{}:
	default:
	}
}

// rechecks returns the channel of a node's recheck requests, or nil if the node is not tracked.
func (r *Reports) rechecks(id string) chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.nodes[id]; h != nil {
		return h.recheck
	}
	return nil
}

// replacesProcess records the process behind an acknowledgement, and reports whether it is new and
// follows another one.
func (r *Reports) replacesProcess(id, boot string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.nodes[id]
	if h == nil || slices.Contains(h.boots, boot) {
		return false
	}
	known := len(h.boots) > 0
	if now.Sub(h.bootsSince) > repeatAfter {
		h.boots, h.bootsSince = nil, now
	}
	if len(h.boots) == maxBoots {
		return false
	}
	h.boots = append(h.boots, boot)
	return known
}

// awaitJoin waits until a running node has registered as a voter, because it cannot vote on a
// rollout that is proposed before then. It does not wait for older nodes, which do not support
// rechecks.
func (s *Nodes) awaitJoin(ctx context.Context, id string) {
	census, err := s.presence.Census(ctx)
	if err != nil {
		return // the membership is already stored
	}
	n := census.Node(id)
	if n == nil || model.BuildOf(&n.Node) == nil || n.Gone() || census.Unreachable(n) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	tick := time.NewTicker(joinInterval)
	defer tick.Stop()
	for {
		view, err := s.cohort.Look(ctx, barrier.MemberID(n.ID))
		if err == nil && string(view.Registration.Boot) == n.Acked.Boot {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			s.log.Warn("node was added to the cohort but cannot vote yet; check that it is running", "node", n.Name)
			return
		}
	}
}
