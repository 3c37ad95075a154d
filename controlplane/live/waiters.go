package live

import "sync/atomic"

// Waiters limits the long polls that wait at one time, and releases them at shutdown.
type Waiters struct {
	limit    int64
	waiting  atomic.Int64
	stopping chan struct{}
}

// Enter reports whether another poll may wait. If so, the caller must call Leave.
func (w *Waiters) Enter() bool {
	if w.waiting.Add(1) > w.limit {
		w.Leave()
		return false
	}
	return true
}

// Leave ends a wait.
func (w *Waiters) Leave() { w.waiting.Add(-1) }

// Count returns the number of polls that are waiting.
func (w *Waiters) Count() int64 { return w.waiting.Load() }

// Stopping returns a channel that Stop closes.
func (w *Waiters) Stopping() <-chan struct{} { return w.stopping }

// Stop releases all current and future polls. Call it only once.
func (w *Waiters) Stop() { close(w.stopping) }
