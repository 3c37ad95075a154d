package cache

import "sync/atomic"

// counters holds the cumulative counts reported by Stats.
type counters struct {
	Hits, StaleHits, Misses, Expired, Revalidated, Bypassed atomic.Uint64
	Collapsed, Released, TimedOut                           atomic.Uint64
	Stored, NotStored                                       atomic.Uint64
	Evicted, Rejected                                       atomic.Uint64
	Purges, Purged, Invalidations                           atomic.Uint64
}

func (c *counters) evicted(e *entry) {
	if len(e.variants) == 0 {
		return
	}
	if e.used.Load() {
		c.Evicted.Add(1)
	} else {
		c.Rejected.Add(1)
	}
}

// Kind classifies a request for cache statistics.
type Kind uint8

// Request kinds.
const (
	Hit      Kind = iota // served fresh
	StaleHit             // served stale
	Miss                 // no usable object
	Expire               // stale object, requested again from the origin
	Bypass               // excluded by a rule, or an uncacheable request
)

// Count records a request of kind k.
func (c *Cache) Count(k Kind) {
	switch k {
	case Hit:
		c.counters.Hits.Add(1)
	case StaleHit:
		c.counters.StaleHits.Add(1)
	case Miss:
		c.counters.Misses.Add(1)
	case Expire:
		c.counters.Expired.Add(1)
	case Bypass:
		c.counters.Bypassed.Add(1)
	}
}

// Stats holds a cache's cumulative counters and current size.
type Stats struct {
	// These fields count requests by [Kind]. Revalidated counts the stale objects that the origin
	// confirmed as unchanged.
	Hits, StaleHits, Misses, Expired, Revalidated, Bypassed uint64
	// Collapsed counts requests that waited for another request's response. Released and TimedOut
	// count those that stopped waiting because the response was unshareable or too slow.
	Collapsed, Released, TimedOut uint64
	// Stored and NotStored count responses. Evicted counts objects evicted after at least one hit,
	// and Rejected those evicted before any hit.
	Stored, NotStored, Evicted, Rejected uint64
	// Purges counts applied purges and Purged the objects they removed. Invalidations counts keys
	// invalidated by unsafe methods.
	Purges, Purged, Invalidations uint64
	// Objects is the number of keys. Bytes is the stored size, FillBytes the size of in-flight
	// responses, and Limit the maximum of their sum. HeldBytes is the part of Bytes that has left the
	// cache but is still being sent to clients.
	Objects                 int
	Bytes, FillBytes, Limit int64
	HeldBytes               int64
}

// Stats returns the current cache statistics.
func (c *Cache) Stats() Stats {
	n, held := &c.counters, c.held.Load()
	return Stats{
		Hits: n.Hits.Load(), StaleHits: n.StaleHits.Load(), Misses: n.Misses.Load(), Expired: n.Expired.Load(),
		Revalidated: n.Revalidated.Load(), Bypassed: n.Bypassed.Load(),
		Collapsed: n.Collapsed.Load(), Released: n.Released.Load(), TimedOut: n.TimedOut.Load(),
		Stored: n.Stored.Load(), NotStored: n.NotStored.Load(), Evicted: n.Evicted.Load(), Rejected: n.Rejected.Load(),
		Purges: n.Purges.Load(), Purged: n.Purged.Load(), Invalidations: n.Invalidations.Load(),
		Objects: c.objects.EstimatedSize(), Bytes: int64(c.objects.WeightedSize()) + held, FillBytes: c.fills.Used(),
		Limit: c.memory, HeldBytes: held,
	}
}
