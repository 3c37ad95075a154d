package fleet

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// This file lets requests wait for acknowledgements, at a limited cost in a fleet of any size.

const (
	// recentTime is the age up to which RecentCensus may reuse a census.
	recentTime = 100 * time.Millisecond
	// recountPerNode spaces the censuses that acknowledgements cause.
	recountPerNode = time.Millisecond
	// ackPoll ends AwaitAcks without a notification. There is none if a node falls silent, or
	// acknowledges to another control plane.
	ackPoll = 200 * time.Millisecond
)

// RecentCensus is Census for the requests that wait for nodes, of which there can be many.
func (s *Presence) RecentCensus(ctx context.Context) (*Census, error) {
	if c := s.recent.Load(); c != nil && s.mayReuse(c) {
		return c, nil
	}
	c, err := s.Census(ctx)
	// A census without nodes can end a wait, so it must not outlive the arrival of the first one.
	if err == nil && len(c.Awaited()) > 0 {
		s.recent.Store(c)
	}
	return c, err
}

func (s *Presence) mayReuse(c *Census) bool {
	lifetime := recentTime
	if c.lastAcks != s.reports.stored.Load() {
		lifetime = min(c.recountPause(), recentTime)
	}
	return time.Since(c.takenAt) < lifetime
}

func (c *Census) recountPause() time.Duration {
	return time.Duration(len(c.Nodes)) * recountPerNode
}

// AwaitAcks returns when this process has stored an acknowledgement that c lacks, after ackPoll, or
// when ctx is done.
//
// Every node's acknowledgement would wake every caller, so callers first pause in proportion to both
// numbers. For example, a lone publisher with three nodes pauses for 3 ms, and then returns at the next
// acknowledgement. With 200 nodes, or with ten nodes and 20 publishers, it only polls.
func (s *Presence) AwaitAcks(ctx context.Context, c *Census) {
	ctx, cancel := context.WithTimeout(ctx, ackPoll)
	defer cancel()
	callers := s.awaiting.Add(1)
	defer s.awaiting.Add(-1)
	wait.Sleep(ctx, time.Duration(callers)*c.recountPause())
	select {
	case <-s.reports.stored.Changed(c.lastAcks):
	case <-ctx.Done():
	}
}
