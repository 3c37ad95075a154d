package fair

import (
	"cmp"
	"slices"
	"sync"
)

// Interleave orders items so that the first of every group precedes the second of any, and so on.
// Any prefix of the result is thus shared equally between the groups that have enough items.
func Interleave[T any, K comparable](items []T, group func(T) K) {
	type ranked struct {
		item        T
		rank, index int
	}
	all, seen := make([]ranked, len(items)), map[K]int{}
	for i, item := range items {
		k := group(item)
		all[i] = ranked{item, seen[k], i}
		seen[k]++
	}
	slices.SortFunc(all, func(a, b ranked) int { return cmp.Or(a.rank-b.rank, a.index-b.index) })
	for i := range all {
		items[i] = all[i].item
	}
}

// Turns is a semaphore whose waiters are served round robin by key, and in order within a key. One
// key may hold every slot, so it suits work that ends soon. It is safe for concurrent use.
type Turns[K comparable] struct {
	mu      sync.Mutex
	free    int
	order   []K // the keys that have waiters
	waiters map[K][]chan struct{}
}

// NewTurns returns a semaphore with the given number of slots.
func NewTurns[K comparable](slots int) *Turns[K] {
	return &Turns[K]{free: slots, waiters: map[K][]chan struct{}{}}
}

// Acquire waits for a slot. It returns false if done, which may be nil, is closed first.
func (t *Turns[K]) Acquire(key K, done <-chan struct{}) bool {
	t.mu.Lock()
	if t.free > 0 {
		t.free--
		t.mu.Unlock()
		return true
	}
	granted := make(chan struct{})
	if t.waiters[key] = append(t.waiters[key], granted); len(t.waiters[key]) == 1 {
		t.order = append(t.order, key)
	}
	t.mu.Unlock()
	select {
	case <-granted:
		return true
	case <-done:
		return !t.withdraw(key, granted)
	}
}

// withdraw removes a waiter. It returns false if that has been granted a slot.
func (t *Turns[K]) withdraw(key K, granted chan struct{}) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.Index(t.waiters[key], granted)
	if i < 0 {
		return false
	}
	if t.waiters[key] = slices.Delete(t.waiters[key], i, i+1); len(t.waiters[key]) == 0 {
		delete(t.waiters, key)
		t.order = slices.DeleteFunc(t.order, func(k K) bool { return k == key })
	}
	return true
}

// Release frees a slot.
func (t *Turns[K]) Release() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.order) == 0 {
		t.free++
		return
	}
	key, waiters := t.order[0], t.waiters[t.order[0]]
	close(waiters[0])
	if t.order = t.order[1:]; len(waiters) == 1 {
		delete(t.waiters, key)
		return
	}
	t.order, t.waiters[key] = append(t.order, key), waiters[1:]
}
