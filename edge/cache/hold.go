package cache

import (
	"sync"
	"sync/atomic"

	"github.com/maypok86/otter/v2"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// account attributes the memory of one body, which a flight and several objects may share. While
// the body is being fetched or is stored, the flight or the entry counts it. After that, it counts
// towards Cache.held until its last reader ends.
type account struct {
	cache *Cache
	owner fair.Owner
	// Whoever changes one of these and may thereby change the charge calls settle afterwards.
	readers, entries atomic.Int32

	mu            sync.Mutex
	size, charged int64
}

// settle raises the size to at least size and brings Cache.held up to date.
func (a *account) settle(size int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.size = max(a.size, size)
	var due int64
	if a.readers.Load() > 0 && a.entries.Load() == 0 {
		due = a.size
	}
	a.cache.held.Add(due - a.charged)
	if due != a.charged {
		a.cache.shares.update(a.owner, due-a.charged, nil)
	}
	a.charged = due
}

// clear records that the body was freed although it still has readers.
func (a *account) clear() {
	a.mu.Lock()
	a.size = 0
	a.mu.Unlock()
	a.settle(0)
}

// addReaders takes no lock while the body is stored.
func (a *account) addReaders(n int32) {
	if a == nil {
		return
	}
	if a.readers.Add(n); a.entries.Load() == 0 {
		a.settle(0)
	}
}

// Hold makes a body count against the cache's size limit even after it is replaced, evicted or
// purged. Take one while sending a body to a client. The zero value holds nothing.
type Hold struct{ account *account }

// Hold returns a hold on o's body. o may be nil.
func (o *Object) Hold() Hold {
	if o == nil {
		return Hold{}
	}
	o.account.addReaders(1)
	return Hold{o.account}
}

// Hold returns a hold on the body that f fetches.
func (f *Flight) Hold() Hold {
	f.account.addReaders(1)
	return Hold{f.account}
}

// Release ends the hold. Further calls do nothing.
func (h *Hold) Release() {
	h.account.addReaders(-1)
	h.account = nil
}

// count records that e starts (1) or stops (-1) counting the bodies of its objects.
func (e *entry) count(n int32) {
	for _, o := range e.variants {
		if o.account != nil {
			o.account.entries.Add(n)
			o.account.settle(o.weight())
		}
	}
}

// write weighs e and returns it as the result of a computation that stores it. The cache's deletion
// handler reverses the count.
func (c *Cache) write(e *entry) (*entry, otter.ComputeOp) {
	n := int64(entryOverhead + e.key.Len())
	for _, o := range e.variants {
		n += o.weight()
	}
	e.weight, e.owner = uint32(n), c.owners.Of(e.key.Zone)
	e.visited.Store(e.used.Load())
	e.count(1)
	c.shares.add(e)
	return e, otter.WriteOp
}

// reserve claims n bytes for a response in flight of o, and reports whether they were available.
// Only this raises the cache's total: bytes then move from fills to stored objects to held bodies.
func (c *Cache) reserve(o fair.Owner, n int64) bool {
	if !c.fills.Take(o, n) {
		return false
	}
	if c.keepWithinShare(o) && c.makeRoom() {
		return true
	}
	c.fills.Release(o, n)
	return false
}

// makeRoom evicts objects to compensate for held bodies, and reports whether the total is within the
// limit. It returns that capacity to stored objects once the bodies are released.
func (c *Cache) makeRoom() bool {
	if c.held.Load() == 0 && c.ceded.Load() == 0 {
		return true
	}
	c.resizing.Lock()
	defer c.resizing.Unlock()
	// Resizing resets the eviction policy's tuning, so it happens in steps.
	step, capacity := c.memory/64, c.memory-c.fills.Limit
	for {
		ceded := min(c.held.Load()/step*step, capacity)
		was := c.ceded.Swap(ceded)
		if ceded != was {
			c.objects.SetMaximum(uint64(capacity - ceded))
		}
		if ceded <= was { // otherwise the evicted objects may have had readers too
			return c.fills.Used()+int64(c.objects.WeightedSize())+c.held.Load() <= c.memory
		}
	}
}
