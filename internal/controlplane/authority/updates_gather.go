package authority

import (
	"context"
	"runtime/debug"
	"slices"
	"time"
	"weak"

	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// maxUpdateBatch limits the updates that share a transaction.
	maxUpdateBatch = 100
	// maxGathering limits how long a batch waits for more updates during a burst.
	maxGathering = 50 * time.Millisecond
)

// inbox holds the updates for the next batch of a zone. Updates.mu guards it.
type inbox struct {
	updates []*update
	// gathered, if not nil, is closed when there are as many updates as expected.
	gathered chan struct{}
	expected int
	ballast  *ballast // nil until there is a burst
}

// ballast spaces out garbage collections while any zone has a burst. Each batch copies its zone several
// times, so a control plane with a small heap would otherwise collect once for each.
type ballast [24 << 20]byte

// sharedBallast needs s.mu.
func (s *Updates) sharedBallast() *ballast {
	b := s.ballast.Value()
	// The runtime would count it against a memory limit.
	if b == nil && debug.SetMemoryLimit(-1) > 16*int64(len(b)) {
		b = new(ballast)
		s.ballast = weak.Make(b)
	}
	return b
}

// anyBurst reports whether some zone has a burst of updates.
func (s *Updates) anyBurst() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, in := range s.waiting {
		if in.expected >= zonedns.MinBurst {
			return true
		}
	}
	return false
}

// enqueue adds each update to the next batch of its zone.
func (s *Updates) enqueue(ctx context.Context, updates []*update) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range updates {
		in := s.waiting[u.in.Zone]
		if in == nil {
			in = new(inbox)
			s.waiting[u.in.Zone] = in
			// A batch outlives the request that started the goroutine.
			go s.runBatches(context.WithoutCancel(ctx), u.in.Zone)
		}
		in.updates = append(in.updates, u)
		if in.gathered != nil && len(in.updates) >= in.expected {
			close(in.gathered)
			in.gathered = nil
		}
	}
}

// runBatches accepts the updates of a zone until none is waiting.
func (s *Updates) runBatches(ctx context.Context, name zone.Name) {
	z := &zoneReader{Updates: s, name: name}
	for batch := s.nextBatch(name); batch != nil; batch = s.nextBatch(name) {
		accepting, cancel := context.WithTimeout(ctx, zonedns.UpdateTimeout)
		s.accept(accepting, z, batch)
		if gathered := s.expect(name, len(batch)); gathered != nil {
			timeout := time.After(maxGathering)
			z.readAhead(accepting)
			select {
			case <-gathered:
			case <-timeout:
			}
		}
		cancel()
	}
}

// expect returns a channel that is closed when the clients of the last batch are back, or nil if the
// next batch should not wait for them. Most of a batch's cost does not depend on its size, so in a
// burst it is wasteful to start one for the first client that returns.
func (s *Updates) expect(name zone.Name, answered int) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	in := s.waiting[name]
	in.expected = min(len(in.updates)+answered, maxUpdateBatch)
	if in.expected < zonedns.MinBurst || len(in.updates) >= in.expected {
		return nil
	}
	in.ballast = s.sharedBallast()
	in.gathered = make(chan struct{})
	return in.gathered
}

func (s *Updates) nextBatch(name zone.Name) []*update {
	s.mu.Lock()
	defer s.mu.Unlock()
	in := s.waiting[name]
	// An update whose node has given up must not take effect long after its client saw it fail.
	waiting := slices.DeleteFunc(in.updates, func(u *update) bool { return u.abandoned() != nil })
	if len(waiting) == 0 {
		delete(s.waiting, name)
		return nil
	}
	n := min(len(waiting), maxUpdateBatch)
	in.updates = waiting[n:]
	for _, u := range waiting[:n] {
		u.inBurst = max(n, in.expected) >= zonedns.MinBurst
	}
	return waiting[:n]
}
