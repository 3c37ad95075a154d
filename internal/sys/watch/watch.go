// Package watch holds a value whose replacement goroutines can wait for.
package watch

import "sync/atomic"

// A Value points to an immutable T. It is safe for concurrent use, and reads take no lock. The zero
// Value holds nil.
type Value[T any] struct{ current atomic.Pointer[version[T]] }

type version[T any] struct {
	value    *T
	replaced chan struct{}
}

// Load returns the current value.
func (v *Value[T]) Load() *T { return v.load().value }

// Store replaces the value with a new pointer, and wakes the goroutines that wait for a change.
func (v *Value[T]) Store(value *T) {
	if old := v.current.Swap(&version[T]{value, make(chan struct{})}); old != nil {
		close(old.replaced)
	}
}

// Changed returns a channel that is closed once the value is no longer seen, which may already be
// the case.
func (v *Value[T]) Changed(seen *T) <-chan struct{} {
	if current := v.load(); current.value == seen {
		return current.replaced
	}
	closed := make(chan struct{})
	close(closed)
	return closed
}

func (v *Value[T]) load() *version[T] {
	if v.current.Load() == nil {
		v.current.CompareAndSwap(nil, &version[T]{replaced: make(chan struct{})})
	}
	return v.current.Load()
}
