package cache

import (
	"container/list"
	"hash/maphash"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/maypok86/otter/v2"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

const (
	// DefaultMemory is the default cache size in bytes. MinMemory is the smallest size.
	DefaultMemory = 256 << 20
	MinMemory     = 4 << 20
	// MaxObject is the maximum object size in bytes. Objects are also limited to a sixteenth of the
	// cache size.
	MaxObject = 64 << 20
	// maxVariants limits the objects under one key that share a source (see sameAnswerer).
	// maxObjects limits all objects under one key. The oldest is evicted first.
	maxVariants = 16
	maxObjects  = 64
	// passFor is how long request collapsing is disabled for a key after an uncacheable response.
	passFor = 2 * time.Minute
)

// Cache is an in-memory HTTP cache. Its size limit covers keys, headers, bodies, per-entry overhead,
// responses still being fetched and removed bodies that have a [Hold]. Eviction uses W-TinyLFU, so
// objects requested only once do not displace others. It is safe for concurrent use.
type Cache struct {
	seed      maphash.Seed
	objects   table
	memory    int64
	maxObject int64
	fills     fair.Budget // bytes of in-flight responses
	owners    *fair.Owners
	shares    shares
	held      atomic.Int64 // bytes of bodies that only their readers retain
	ceded     atomic.Int64 // capacity that stored objects have given up for them
	resizing  sync.Mutex   // held while changing ceded
	flights   [flightShards]flightShard
	hints     [hintSlots]atomic.Uint64 // see NoteUncacheable
	purges    purges
	sweeping  sync.WaitGroup
	counters  counters
}

// Close waits until purged objects have been removed from memory.
func (c *Cache) Close() { c.sweeping.Wait() }

// entry holds the objects stored under one key. Updates replace the whole entry.
type entry struct {
	key      Key
	variants []*Object // newest first
	pass     time.Time // request collapsing is disabled until this time
	weight   uint32
	used     atomic.Bool // served since it was stored
	visited  atomic.Bool // served since its owner's share last considered it for eviction
	owner    fair.Owner
	listed   *list.Element // in the share of a contested owner; guarded by shares.mu
}

// entryOverhead is the size of an entry in bytes, excluding its key and objects.
const entryOverhead = 300

// New returns an empty cache limited to memory bytes. Zero selects DefaultMemory, and other values
// below MinMemory are raised to it.
func New(memory int64) *Cache {
	if memory == 0 {
		memory = DefaultMemory
	}
	memory = max(memory, MinMemory)
	c := &Cache{seed: maphash.MakeSeed(), memory: memory, maxObject: min(memory/16, MaxObject)}
	c.fills.Limit, c.shares.byOwner = memory/8, map[fair.Owner]*share{}
	for i := range c.flights {
		c.flights[i].m = make(map[flightKey]*Flight)
	}
	c.purges.init()
	c.objects = otter.Must(&otter.Options[uint64, *entry]{
		MaximumWeight: uint64(memory - c.fills.Limit),
		// The estimated number of keys sizes the access frequency counters.
		InitialCapacity: int(memory / (8 << 10)),
		Weigher:         func(_ uint64, e *entry) uint32 { return e.weight },
		// Evict synchronously so that the size limit holds as soon as a write returns.
		Executor: func(f func()) { f() },
		OnAtomicDeletion: func(e otter.DeletionEvent[uint64, *entry]) {
			e.Value.count(-1)
			c.shares.remove(e.Value)
			if e.Cause == otter.CauseOverflow {
				c.counters.evicted(e.Value)
			}
		},
	})
	return c
}

// Outcome is the result of a cache lookup.
type Outcome uint8

// Lookup outcomes.
const (
	// Missing means that the key has no object stored under the request's policy.
	Missing Outcome = iota
	// Unselected means that objects exist, but their Vary headers do not match the request.
	Unselected
	// Unshared: there is something, but not for requests with cookies or credentials.
	Unshared
	// Passing means that a recent response for the key was uncacheable.
	Passing
	// Fresh and Stale mean that a matching object was found.
	Fresh
	Stale
)

// Found is the result of Lookup.
type Found struct {
	Outcome Outcome
	Object  *Object
	// Shared reports, unless the outcome is Fresh, that the key has an object that could be shared
	// with a request like this one. The next response is then likely to be shareable too.
	Shared  bool
	hash    uint64
	variant uint64
	// since is the purge position at the start of the lookup.
	since purged
}

// Lookup finds the cached object for a GET or HEAD request. It does not allocate on a hit.
func (c *Cache) Lookup(k *Key, p *Policy, a *Asked, now time.Time) Found {
	f := Found{hash: c.hash(k), variant: c.source(p), since: c.purges.now()}
	e, ok := c.objects.GetIfPresent(f.hash)
	if !ok || e.key != *k {
		if c.recentlyUncacheable(f.hash, now) {
			f.Outcome = Passing
		}
		return f
	}
	for _, o := range e.variants {
		if o.policy != p && *o.policy != *p || o.purged.Load() {
			continue
		}
		if !o.Matches(a.Header) || !o.permits(a) {
			f.variant, f.Shared = c.variant(p, o, a.Header), o.Coalescible(a)
			if f.Outcome = Unselected; o.Matches(a.Header) {
				f.Outcome = Unshared
			}
			continue
		}
		if !e.visited.Load() {
			e.used.Store(true)
			e.visited.Store(true)
		}
		f.Object = o
		if o.TTL(now) > 0 {
			f.Outcome = Fresh
			return f
		}
		f.Outcome, f.variant, f.Shared = Stale, c.variant(p, o, a.Header), o.Coalescible(a)
		return f
	}
	if now.Before(e.pass) || len(e.variants) == 0 && c.recentlyUncacheable(f.hash, now) {
		f.Outcome = Passing
	}
	return f
}

// source hashes the pool, function and header changes in p. Only requests with the same source
// share a flight.
func (c *Cache) source(p *Policy) uint64 {
	if p.Pool == "" && p.Function == "" && p.Sent == 0 && p.Variant == [32]byte{} {
		return 0
	}
	var sum maphash.Hash
	sum.SetSeed(c.seed)
	p.sum(&sum)
	return sum.Sum64()
}

func (p *Policy) sum(sum *maphash.Hash) {
	for _, s := range [...]string{p.Pool, p.Function, p.Program} {
		sum.WriteString(s)
		sum.WriteByte(0)
	}
	maphash.WriteComparable(sum, p.Sent)
	sum.Write(p.Variant[:])
}

// variant is like source but also hashes the request headers that o varies on.
func (c *Cache) variant(p *Policy, o *Object, h http.Header) uint64 {
	if len(o.vary) == 0 {
		return c.source(p)
	}
	var sum maphash.Hash
	sum.SetSeed(c.seed)
	p.sum(&sum)
	for i := range o.vary {
		sum.WriteString(o.vary[i].name)
		sum.WriteByte(0)
		sum.WriteString(selecting(o.vary[i].name, h))
		sum.WriteByte(0)
	}
	return sum.Sum64()
}

// put stores o under k, replacing the variant with the same Vary values. It also removes variants
// with a different Vary list, which the origin has superseded (RFC 9111 §4.1). It does not replace
// an object from a later generation, or a newer object with a different Vary list. It returns the
// reason o was not stored, or "" on success.
func (c *Cache) put(k Key, o *Object) (why string) {
	stored, hash := false, c.hash(&k)
	c.hints[hash%hintSlots].Store(0)
	c.objects.Compute(hash, func(old *entry, found bool) (*entry, otter.ComputeOp) {
		stored = true
		e := &entry{key: k, variants: []*Object{o}}
		if !found || old.key != k {
			return c.write(e)
		}
		e.used.Store(old.used.Load())
		e.key = old.key
		total, alike := o.size, 1
		var overtaken []*Object
		for _, other := range old.variants {
			same := sameAnswerer(other, o)
			if same && sameSelection(other, o) {
				if other.generation > o.generation {
					stored = false
					return nil, otter.CancelOp
				}
				continue
			}
			if other.purged.Load() {
				continue
			}
			if same && !sameFields(other, o) {
				if other.generation > o.generation || other.received.After(o.received) {
					stored = false
					return nil, otter.CancelOp
				}
				overtaken = append(overtaken, other)
				continue
			}
			if same {
				alike++
			}
			if total += other.weight(); (!same || alike <= maxVariants) && len(e.variants) < maxObjects && total <= 2*c.maxObject {
				e.variants = append(e.variants, other)
			}
		}
		for _, other := range overtaken {
			other.purged.Store(true) // stop requests that hold it from serving it stale
		}
		return c.write(e)
	})
	c.objects.CleanUp()
	if !stored {
		return ReasonOvertaken
	}
	if _, ok := c.objects.GetEntryQuietly(hash); !ok {
		return ReasonRoom
	}
	return ""
}

// sameAnswerer reports whether a and b came from the same pool or function, with the same rule
// changes to the request headers.
func sameAnswerer(a, b *Object) bool {
	return a.policy.Pool == b.policy.Pool && a.policy.Function == b.policy.Function && a.policy.Sent == b.policy.Sent &&
		a.policy.Variant == b.policy.Variant
}

// sameFields reports whether a and b vary on the same header names.
func sameFields(a, b *Object) bool {
	return slices.EqualFunc(a.vary, b.vary, func(v, w varied) bool { return v.name == w.name })
}

func sameSelection(a, b *Object) bool {
	if len(a.vary) != len(b.vary) {
		return false
	}
	for i := range a.vary {
		if a.vary[i] != b.vary[i] {
			return false
		}
	}
	return true
}

// pass marks a key as uncacheable until the given time.
func (c *Cache) pass(k *Key, hash uint64, until time.Time) {
	defer c.keepWithinShare(c.owners.Of(k.Zone))
	c.objects.Compute(hash, func(old *entry, found bool) (*entry, otter.ComputeOp) {
		e := &entry{key: *k, pass: until}
		if found && old.key == *k {
			e.key, e.variants = old.key, old.variants
			e.used.Store(old.used.Load())
		}
		return c.write(e)
	})
	c.objects.CleanUp()
}

// drop removes the key's objects for which f returns true, or all of them if f is nil.
func (c *Cache) drop(k *Key, hash uint64, f func(*Object) bool) {
	c.objects.ComputeIfPresent(hash, func(old *entry) (*entry, otter.ComputeOp) {
		if old.key != *k {
			return nil, otter.CancelOp
		}
		if f == nil {
			return nil, otter.InvalidateOp
		}
		return c.without(old, f)
	})
}

// without returns a copy of e that omits the objects for which f returns true.
func (c *Cache) without(e *entry, f func(*Object) bool) (*entry, otter.ComputeOp) {
	n := &entry{key: e.key, pass: e.pass}
	for _, o := range e.variants {
		if !f(o) {
			n.variants = append(n.variants, o)
		}
	}
	switch len(n.variants) {
	case len(e.variants):
		return nil, otter.CancelOp
	case 0:
		return nil, otter.InvalidateOp
	}
	n.used.Store(e.used.Load())
	return c.write(n)
}

// Invalidate removes the objects under k and prevents in-flight responses for k from being stored.
// Call it after an unsafe request succeeds (RFC 9111 §4.4).
func (c *Cache) Invalidate(k *Key) {
	hash := c.hash(k)
	c.spoil(hash, func(f *Flight) bool { return f.key == *k })
	c.drop(k, hash, nil)
	c.counters.Invalidations.Add(1)
}

// Discard removes an object that a newer response has superseded.
func (c *Cache) Discard(k *Key, o *Object) {
	c.drop(k, c.hash(k), func(other *Object) bool { return other == o })
}

// Update refreshes o from a HEAD response (RFC 9111 §4.3.5). It removes o if the representation has
// changed.
func (c *Cache) Update(k *Key, o *Object, p *Policy, a *Asked, h *Head) {
	same := h.Status == o.Status && (len(h.Header["Content-Length"]) == 0 || first(h.Header["Content-Length"]) == o.length[0])
	if same {
		if n, why, ok := o.Refreshed(p, a, h); ok && why == "" && c.purges.replace(k, n, o, c) {
			return
		}
	}
	c.Discard(k, o)
}
