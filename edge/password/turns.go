package password

import "sync"

// turns is a set of locks, each granted in order of arrival. The zero value is ready to use.
type turns[K comparable] struct {
	mu     sync.Mutex
	queues map[K]*queue
}

type queue struct {
	turn   chan struct{}
	length int // including the holder
}

// take waits for the lock of key. It fails if limit callers already want it, or at the deadline.
func (t *turns[K]) take(key K, limit int, deadline <-chan struct{}) (release func(), ok bool) {
	q := t.join(key, limit)
	if q == nil {
		return nil, false
	}
	select {
	case q.turn <- struct{}{}:
		return func() {
			<-q.turn
			t.leave(key, q)
		}, true
	case <-deadline:
		t.leave(key, q)
		return nil, false
	}
}

func (t *turns[K]) join(key K, limit int) *queue {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[key]
	switch {
	case q == nil:
		if q = (&queue{turn: make(chan struct{}, 1)}); t.queues == nil {
			t.queues = map[K]*queue{}
		}
		t.queues[key] = q
	case q.length >= limit:
		return nil
	}
	q.length++
	return q
}

func (t *turns[K]) leave(key K, q *queue) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if q.length--; q.length == 0 {
		delete(t.queues, key)
	}
}
