package cache

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/maypok86/otter/v2"

	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// Recent purges are retained for checking in-flight responses. maxRemembered limits their
	// number per zone, and maxRememberedBytes their total size. A response whose fetch began before
	// the retained history is not stored.
	maxRemembered      = 64
	maxRememberedBytes = 8 << 20
)

// purges tracks the purges received from the control plane.
type purges struct {
	// done is the sequence number of the last fully applied purge.
	done atomic.Uint64
	// one serialises batches of purges.
	one sync.Mutex
	// mu is read-locked while a response is checked and stored. A purge takes the write lock, so it
	// sees every response that was checked earlier.
	mu    sync.RWMutex
	zones map[zone.Name]*remembered
	bytes int // size of the retained purges in all zones
	// A response is not stored if its fetch began before sequence floor or in an earlier era. Each
	// call to Floor starts a new era.
	floor uint64
	era   atomic.Uint64
}

// purged is a position in the purge history.
type purged struct{ sequence, era uint64 }

func (p *purges) now() purged { return purged{p.done.Load(), p.era.Load()} }

// remembered holds a zone's recent purges in sequence order.
type remembered struct {
	purges    []zone.Purge
	forgotten uint64 // sequence number of the last discarded purge
}

func (p *purges) init() { p.zones = make(map[zone.Name]*remembered) }

// Purge applies ps, which must be in sequence order, skipping purges already applied. After it
// returns, matching objects are not served and matching in-flight responses are not stored. It
// scans the whole cache and frees memory in the background.
func (c *Cache) Purge(ps []zone.Purge) {
	c.purges.one.Lock()
	defer c.purges.one.Unlock()
	done := c.purges.done.Load()
	ps = slices.DeleteFunc(slices.Clone(ps), func(p zone.Purge) bool { return p.Sequence <= done })
	if len(ps) == 0 {
		return
	}
	c.purges.remember(ps)
	named := make(map[zone.Name]*matcher)
	for i := range ps {
		m := named[ps[i].Zone]
		if m == nil {
			m = new(matcher)
			named[ps[i].Zone] = m
		}
		m.add(&ps[i])
	}
	c.spoilNamed(named)
	c.mark(func(k *Key, o *Object) bool {
		m := named[k.Apex]
		return m != nil && m.names(k, o)
	})
	c.spoilNamed(named) // catch flights that began during the scan
	c.counters.Purges.Add(uint64(len(ps)))
	c.purges.done.Store(ps[len(ps)-1].Sequence)
}

// mark flags matching objects as purged and removes them in the background.
func (c *Cache) mark(named func(*Key, *Object) bool) {
	var hashes []uint64
	for hash, e := range c.objects.All() {
		some := false
		for _, o := range e.variants {
			if named(&e.key, o) && !o.purged.Swap(true) {
				some = true
				c.counters.Purged.Add(1)
			}
		}
		if some {
			hashes = append(hashes, hash)
		}
	}
	if len(hashes) == 0 {
		return
	}
	c.sweeping.Go(func() {
		for _, hash := range hashes {
			c.objects.ComputeIfPresent(hash, func(e *entry) (*entry, otter.ComputeOp) {
				return c.without(e, func(o *Object) bool { return o.purged.Load() })
			})
		}
	})
}

// spoilNamed prevents requests from joining flights that the purges could match.
func (c *Cache) spoilNamed(named map[zone.Name]*matcher) {
	c.spoilAll(func(f *Flight) bool {
		m := named[f.key.Apex]
		return m != nil && m.mayName(f)
	})
}

// Floor discards all cached and in-flight responses. Call it when the purges up to sequence were
// missed or belong to a different control plane.
func (c *Cache) Floor(sequence uint64) {
	c.purges.one.Lock()
	defer c.purges.one.Unlock()
	c.purges.mu.Lock()
	c.purges.floor = sequence
	c.purges.era.Add(1)
	clear(c.purges.zones)
	c.purges.bytes = 0
	c.purges.mu.Unlock()
	c.spoilAll(func(*Flight) bool { return true })
	c.mark(func(*Key, *Object) bool { return true })
	c.spoilAll(func(*Flight) bool { return true })
	c.purges.done.Store(sequence)
}

// remember retains purges so that in-flight responses can be checked against them.
func (p *purges) remember(ps []zone.Purge) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range ps {
		r := p.zones[ps[i].Zone]
		if r == nil {
			r = &remembered{forgotten: p.floor}
			p.zones[ps[i].Zone] = r
		}
		if len(r.purges) == maxRemembered {
			r.forgotten = r.purges[0].Sequence
			p.bytes -= weight(&r.purges[0])
			r.purges = append(r.purges[:0], r.purges[1:]...)
		}
		r.purges = append(r.purges, ps[i])
		p.bytes += weight(&ps[i])
		for name, other := range p.zones { // evict in any order, other zones first
			if p.bytes <= maxRememberedBytes {
				break
			}
			if other != r || len(p.zones) == 1 {
				p.forget(name, other)
			}
		}
	}
}

// weight returns the approximate size of p in bytes.
func weight(p *zone.Purge) int {
	n := 256
	for _, v := range p.Values {
		n += 16 + len(v)
	}
	return n
}

func (p *purges) forget(name zone.Name, r *remembered) {
	for i := range r.purges {
		p.bytes -= weight(&r.purges[i])
	}
	p.floor = max(p.floor, r.purges[len(r.purges)-1].Sequence)
	delete(p.zones, name)
}

// admit stores o unless a purge issued since its lookup could match it. It returns the reason o was
// not stored, or "" on success.
func (p *purges) admit(c *Cache, k Key, o *Object, since purged) (why string) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if since.sequence < p.floor || since.era != p.era.Load() {
		return ReasonOvertaken
	}
	if r := p.zones[k.Apex]; r != nil {
		if since.sequence < r.forgotten {
			return ReasonOvertaken
		}
		var m matcher
		for i := len(r.purges) - 1; i >= 0 && r.purges[i].Sequence > since.sequence; i-- {
			m.add(&r.purges[i])
		}
		if m.names(&k, o) {
			return ReasonOvertaken
		}
	}
	return c.put(k, o)
}

// replace swaps old for o after a HEAD refresh, unless old has been removed. Like put, it drops
// variants with a different Vary list.
func (p *purges) replace(k *Key, o, old *Object, c *Cache) (stored bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	c.objects.ComputeIfPresent(c.hash(k), func(e *entry) (*entry, otter.ComputeOp) {
		at := slices.Index(e.variants, old)
		if at < 0 {
			return nil, otter.CancelOp
		}
		n := &entry{key: e.key}
		for i, other := range e.variants {
			switch {
			case i == at:
				n.variants = append(n.variants, o)
			case sameAnswerer(other, o) && !sameFields(other, o):
				other.purged.Store(true)
			default:
				n.variants = append(n.variants, other)
			}
		}
		stored = true
		n.used.Store(true)
		return c.write(n)
	})
	return stored
}
