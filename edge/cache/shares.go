package cache

import (
	"container/list"
	"sync"

	"github.com/maypok86/otter/v2"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// ShareBetween limits the space of each workspace, if owners has several. Call it before the cache
// is used.
func (c *Cache) ShareBetween(owners *fair.Owners) { c.owners = owners }

// shares tracks the memory of contested owners: their entries, and the removed bodies that still have
// readers. Its mutex is taken inside the locks of the object store, never around them.
type shares struct {
	mu      sync.Mutex
	byOwner map[fair.Owner]*share
}

// share selects an owner's entries for eviction with SIEVE (Zhang et al., NSDI 2024). As with the
// policy of the whole cache, objects requested only once do not displace popular ones.
type share struct {
	bytes   int64
	entries list.List     // of *entry, oldest first
	hand    *list.Element // the next candidate; nil for the oldest
}

// update applies change, which may be nil, to the share of o and adds n to its size.
func (s *shares) update(o fair.Owner, n int64, change func(*share)) {
	if !o.Contested() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.byOwner[o]
	if own == nil {
		own = new(share)
		s.byOwner[o] = own
	}
	if change != nil {
		change(own)
	}
	if own.bytes += n; own.bytes == 0 {
		delete(s.byOwner, o)
	}
}

func (s *shares) add(e *entry) {
	s.update(e.owner, int64(e.weight), func(own *share) { e.listed = own.entries.PushBack(e) })
}

func (s *shares) remove(e *entry) {
	s.update(e.owner, -int64(e.weight), func(own *share) {
		if own.hand == e.listed {
			own.hand = e.listed.Next()
		}
		own.entries.Remove(e.listed)
	})
}

// excess reports whether o has more than limit bytes, and if so returns the entry to evict. That is
// nil if o has none.
func (s *shares) excess(o fair.Owner, limit int64) (victim *entry, over bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.byOwner[o]
	if own == nil || own.bytes <= limit {
		return nil, false
	}
	for range own.entries.Len() { // one round, because lookups keep marking entries
		if own.hand == nil {
			own.hand = own.entries.Front()
		}
		victim, own.hand = own.hand.Value.(*entry), own.hand.Next() //nolint:errcheck // the list holds nothing else
		if !victim.visited.Swap(false) {
			break
		}
	}
	return victim, true
}

// keepWithinShare evicts entries of o until they fit in its share beside its responses in flight and
// the bodies that its readers hold. It reports whether that was possible.
func (c *Cache) keepWithinShare(o fair.Owner) bool {
	if !o.Contested() {
		return true
	}
	limit := fair.Share(c.memory-c.fills.Limit) - c.fills.Held(o)
	for {
		victim, over := c.shares.excess(o, limit)
		if victim == nil {
			return !over
		}
		c.objects.Compute(c.hash(&victim.key), func(e *entry, _ bool) (*entry, otter.ComputeOp) {
			if e != victim {
				return nil, otter.CancelOp
			}
			c.counters.evicted(e)
			return nil, otter.InvalidateOp
		})
	}
}
