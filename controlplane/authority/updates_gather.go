package authority

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxUpdateBatch limits the updates that share a transaction.
const maxUpdateBatch = 100

// enqueue adds each update to the next batch of its zone.
func (s *Updates) enqueue(ctx context.Context, u *update) {
	s.mu.Lock()
	defer s.mu.Unlock()
	earlier, isRunning := s.waiting[u.in.Zone]
	s.waiting[u.in.Zone] = append(earlier, u)
	if !isRunning {
		// A batch outlives the request that started the goroutine.
		go s.runBatches(context.WithoutCancel(ctx), u.in.Zone)
	}
}

// runBatches accepts the updates of a zone until none is waiting. Those that arrive during one batch
// form the next.
func (s *Updates) runBatches(ctx context.Context, name zone.Name) {
	for batch := s.nextBatch(name); batch != nil; batch = s.nextBatch(name) {
		accepting, cancel := context.WithTimeout(ctx, zonedns.UpdateTimeout)
		s.accept(accepting, batch)
		cancel()
	}
}

func (s *Updates) nextBatch(name zone.Name) []*update {
	s.mu.Lock()
	defer s.mu.Unlock()
	// An update whose node has given up must not take effect long after its client saw it fail.
	waiting := slices.DeleteFunc(s.waiting[name], func(u *update) bool { return u.abandoned() != nil })
	if len(waiting) == 0 {
		delete(s.waiting, name)
		return nil
	}
	n := min(len(waiting), maxUpdateBatch)
	s.waiting[name] = waiting[n:]
	return waiting[:n]
}
