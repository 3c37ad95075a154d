package fair

import "sync"

// Share returns how much of a resource one holder may have, given the space that the others leave.
// It is three quarters, rounded up, so each holder leaves some for the next.
func Share(space int64) int64 { return space - space/4 }

// Fits reports whether a holder of held units may take n more while free units are unused.
func Fits(held, n, free int64) bool { return n <= free && held+n <= Share(held+free) }

// Budget counts how much of a resource each owner holds, and keeps a contested owner within its
// [Share]. Set its fields before the first use. It is safe for concurrent use.
type Budget struct {
	Limit int64
	// BetweenZones limits every owner, including the zones of a node that has only one workspace.
	BetweenZones bool

	mu   sync.Mutex
	used int64
	held map[Owner]int64
}

// Take charges n units to o, and reports whether they were available.
func (b *Budget) Take(o Owner, n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	free := b.Limit - b.used
	if n > free || b.limits(o) && !Fits(b.held[o], n, free) {
		return false
	}
	b.add(o, n)
	return true
}

// Release returns n units that o took.
func (b *Budget) Release(o Owner, n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.add(o, -n)
}

func (b *Budget) limits(o Owner) bool { return o.contested || b.BetweenZones }

func (b *Budget) add(o Owner, n int64) {
	if b.used += n; !b.limits(o) {
		return
	}
	if b.held == nil {
		b.held = map[Owner]int64{}
	}
	if b.held[o] += n; b.held[o] == 0 {
		delete(b.held, o)
	}
}

// Used returns the units that all owners hold.
func (b *Budget) Used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

// Held returns the units that o holds. It is zero for an owner that the budget does not limit.
func (b *Budget) Held(o Owner) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.held[o]
}
