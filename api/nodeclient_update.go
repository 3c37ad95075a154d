package api

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/api/internal/httpapi"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// A node bundles updates for bundlingPeriod after it has had zonedns.MinBurst of them in flight.
	bundlingPeriod = 250 * time.Millisecond
	// bundleWait is how long the first update of a bundle waits for others.
	bundleWait = 5 * time.Millisecond
	// maxBundledMessage keeps a full bundle within maxUpdateBody.
	maxBundledMessage = 1 << 10
)

// ForwardUpdate passes a dynamic update to the control plane. In a burst, concurrent calls for one zone
// share a request.
func (n *NodeClient) ForwardUpdate(ctx context.Context, u zonedns.Update) (res zonedns.UpdateResult, err error) {
	b, index := n.updates.join(u)
	defer n.updates.leave()
	if b == nil {
		return n.forwardAlone(ctx, u)
	}
	if index == 0 {
		select {
		case <-b.complete:
		case <-time.After(bundleWait):
		}
		n.updates.seal(b)
		b.results, b.err = n.forward(ctx, b.updates)
		close(b.done)
	}
	select {
	case <-b.done:
	case <-ctx.Done():
		return res, ctx.Err()
	}
	if b.err != nil {
		return res, b.err
	}
	if index >= len(b.results) { // a control plane of an earlier release runs only the first
		return n.forwardAlone(ctx, u)
	}
	return b.results[index], nil
}

func (n *NodeClient) forwardAlone(ctx context.Context, u zonedns.Update) (zonedns.UpdateResult, error) {
	results, err := n.forward(ctx, []zonedns.Update{u})
	return results[0], err
}

// forward sends one request, and returns at least one result.
func (n *NodeClient) forward(ctx context.Context, updates []zonedns.Update) ([]zonedns.UpdateResult, error) {
	request := httpapi.Request{Method: http.MethodPost, Path: updatePath, Body: forwardedUpdates{updates[0], updates[1:]}}
	var out forwardedResults
	err := n.evidenceCall(ctx, zonedns.UpdateWait, request, &out)
	return append([]zonedns.UpdateResult{out.UpdateResult}, out.More...), err
}

// updateBundle holds the updates of one request. The caller of the first sends it, and closes done.
type updateBundle struct {
	updates []zonedns.Update
	// complete is closed if the bundle is full, or no further update is expected.
	complete chan struct{}
	done     chan struct{}
	results  []zonedns.UpdateResult
	err      error
}

// updateBundler keeps zones apart, because a response waits for the slowest of its updates.
type updateBundler struct {
	mu       sync.Mutex
	inFlight int
	// peak is the highest inFlight since it was last 0, and clients is the peak before that.
	peak, clients int
	until         time.Time
	open          map[zone.Name]*updateBundle
}

// join counts u until leave is called. It returns nil if u needs a request of its own.
func (s *updateBundler) join(u zonedns.Update) (_ *updateBundle, index int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.inFlight++
	s.peak = max(s.peak, s.inFlight)
	if s.inFlight >= zonedns.MinBurst {
		s.until = now.Add(bundlingPeriod)
	}
	if now.After(s.until) || len(u.Message) > maxBundledMessage {
		return nil, 0
	}
	if s.open == nil {
		s.open = map[zone.Name]*updateBundle{}
	}
	b := s.open[u.Zone]
	if b == nil {
		b = &updateBundle{complete: make(chan struct{}), done: make(chan struct{})}
		s.open[u.Zone] = b
	}
	b.updates = append(b.updates, u)
	allAreBack := s.inFlight == s.clients
	if allAreBack || len(b.updates) == maxBundle {
		delete(s.open, u.Zone)
		close(b.complete)
	}
	return b, len(b.updates) - 1
}

func (s *updateBundler) leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inFlight--
	if s.inFlight == 0 {
		s.clients, s.peak = s.peak, 0
	}
}

// seal stops further updates from joining b.
func (s *updateBundler) seal(b *updateBundle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if name := b.updates[0].Zone; s.open[name] == b {
		delete(s.open, name)
	}
}
