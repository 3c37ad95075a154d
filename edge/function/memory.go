package function

import (
	"sync"

	"github.com/tetratelabs/wazero/experimental"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// smallMemory is the size up to which used memory is zeroed instead of returned to the OS. Zeroing
// is cheaper than faulting the pages in again.
const smallMemory = 256 << 10

// maxIdleRegions limits the regions pooled for reuse. Each has at most smallMemory bytes resident.
const maxIdleRegions = 256

// memories allocates and accounts for the memory used by calls.
type memories struct {
	used fair.Budget // in bytes

	mu   sync.Mutex
	idle map[int][]*region // by size
	n    int               // number of idle regions
}

// region is a reserved address range. It is zeroed while idle.
type region struct {
	bytes []byte // sized to the call's limit; pages are allocated on first use
}

// take returns a zeroed region of size bytes.
func (m *memories) take(size int) (*region, error) {
	m.mu.Lock()
	if list := m.idle[size]; len(list) > 0 {
		r := list[len(list)-1]
		m.idle[size] = list[:len(list)-1]
		m.n--
		m.mu.Unlock()
		return r, nil
	}
	m.mu.Unlock()
	b, err := reserve(size)
	return &region{b}, err
}

// give returns r to the pool after zeroing its first used bytes.
func (m *memories) give(r *region, used int) {
	zero := true
	if used <= smallMemory {
		clear(r.bytes[:used])
	} else {
		zero = discard(r.bytes[:used])
	}
	m.mu.Lock()
	keep := zero && m.n < maxIdleRegions
	if keep {
		if m.idle == nil {
			m.idle = make(map[int][]*region)
		}
		m.idle[len(r.bytes)] = append(m.idle[len(r.bytes)], r)
		m.n++
	}
	m.mu.Unlock()
	if !keep {
		release(r.bytes)
	}
}

// linear is one instance's linear memory. It implements experimental.MemoryAllocator and
// experimental.LinearMemory.
type linear struct {
	m       *memories
	owner   fair.Owner
	region  *region
	size    int64 // current size in bytes
	refused bool  // growth was denied by the instance or node limit
}

// instance initialises l with size bytes, growable to most. It returns false if the engine's memory
// limit is reached.
func (m *memories) instance(l *linear, owner fair.Owner, size, most int64) (bool, error) {
	if !m.used.Take(owner, size) {
		return false, nil
	}
	r, err := m.take(int(most))
	if err != nil {
		m.used.Release(owner, size)
		return false, err
	}
	*l = linear{m: m, owner: owner, region: r, size: size}
	return true, nil
}

// Allocate implements experimental.MemoryAllocator.
func (l *linear) Allocate(_, _ uint64) experimental.LinearMemory { return l }

// Reallocate implements experimental.LinearMemory. It returns nil if size exceeds a limit.
func (l *linear) Reallocate(size uint64) []byte {
	if size > uint64(len(l.region.bytes)) || !l.m.used.Take(l.owner, int64(size)-l.size) {
		l.refused = true
		return nil
	}
	l.size = int64(size)
	return l.region.bytes[:size:size]
}

// Free implements experimental.LinearMemory.
func (l *linear) Free() {
	if l.region == nil {
		return
	}
	l.m.give(l.region, int(l.size))
	l.m.used.Release(l.owner, l.size)
	l.region = nil
}

// close returns idle regions to the OS.
func (m *memories) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, list := range m.idle {
		for _, r := range list {
			release(r.bytes)
		}
	}
	m.idle, m.n = nil, 0
}
