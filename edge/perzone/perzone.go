// Package perzone holds per-zone metrics for a limited number of zones.
package perzone

import (
	"maps"
	"strings"
	"sync"
	"sync/atomic"
)

// Max is the maximum number of zones that a Set tracks individually. Other labels the combined
// counts of all remaining zones.
const (
	Max   = 1000
	Other = "other"
)

// Selection specifies the zones to track individually. The zero value selects none.
type Selection struct {
	// All tracks each zone from its first use, up to Max zones.
	All bool
	// Names lists up to Max normalised zone names. Their counters exist from the start, with value
	// zero.
	Names []string
}

// None reports whether no zone is selected.
func (s Selection) None() bool { return !s.All && len(s.Names) == 0 }

// Set holds a T for each selected zone, across configuration changes. T must use atomic counters
// and have a usable zero value. A Set is safe for concurrent use, and Of locks only when adding a
// zone. A nil Set counts nothing.
type Set[T any] struct {
	open  bool // add zones on first use
	other T

	own atomic.Pointer[map[string]*T] // copy-on-write
	mu  sync.Mutex                    // serialises updates to own
}

// New returns an empty Set, nil when nothing is selected.
func New[T any](s Selection) *Set[T] {
	if s.None() {
		return nil
	}
	set := &Set[T]{open: s.All}
	own := make(map[string]*T, len(s.Names))
	for _, name := range s.Names {
		if len(own) < Max {
			own[name] = new(T)
		}
	}
	set.own.Store(&own)
	return set
}

// Of returns the counters for the named zone, or those of Other if zone is empty or not tracked. It
// returns nil if s is nil.
func (s *Set[T]) Of(zone string) *T {
	if s == nil {
		return nil
	}
	own := *s.own.Load()
	if t := own[zone]; t != nil {
		return t
	}
	if !s.open || zone == "" || len(own) >= Max {
		return &s.other
	}
	return s.take(zone)
}

func (s *Set[T]) take(zone string) *T {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := *s.own.Load()
	if t := own[zone]; t != nil {
		return t
	}
	if len(own) >= Max {
		return &s.other
	}
	more := maps.Clone(own)
	t := new(T)
	more[strings.Clone(zone)] = t // clone so that the key does not pin the snapshot
	s.own.Store(&more)
	return t
}

// Forget removes the counters of deleted zones, freeing capacity for others. It does nothing unless
// Selection.All was set.
func (s *Set[T]) Forget(zones []string) {
	if s == nil || !s.open || len(zones) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	less := maps.Clone(*s.own.Load())
	for _, z := range zones {
		delete(less, z)
	}
	s.own.Store(&less)
}

// Each calls f for each tracked zone in unspecified order, and finally for Other.
func (s *Set[T]) Each(f func(zone string, t *T)) {
	if s == nil {
		return
	}
	for zone, t := range *s.own.Load() {
		f(zone, t)
	}
	f(Other, &s.other)
}
