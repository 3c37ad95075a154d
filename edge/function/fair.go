package function

import "slices"

// waiter is a queued call. granted is closed when it may proceed.
type waiter struct {
	line    *line
	granted chan struct{}
}

// line is a FIFO queue of one function's waiters.
type line struct {
	waiters []*waiter
	owner   *place // set only for admission queues
}

// fair serves per-function queues in round-robin order.
type fair struct {
	lines []*line // non-empty queues in service order
	n     int     // total waiters
}

func (f *fair) push(l *line) *waiter {
	w := &waiter{line: l, granted: make(chan struct{})}
	if len(l.waiters) == 0 {
		f.lines = append(f.lines, l)
	}
	l.waiters = append(l.waiters, w)
	f.n++
	return w
}

// pop wakes the first waiter of the next eligible queue and reports whether it found one. The
// optional may callback decides eligibility.
func (f *fair) pop(may func(*line) bool) bool {
	for i, l := range f.lines {
		if may != nil && !may(l) {
			continue
		}
		w := l.waiters[0]
		l.waiters = slices.Delete(l.waiters, 0, 1)
		f.lines = slices.Delete(f.lines, i, i+1)
		if len(l.waiters) > 0 {
			f.lines = append(f.lines, l)
		}
		f.n--
		close(w.granted)
		return true
	}
	return false
}

// remove dequeues w. It returns false if w has already been granted.
func (f *fair) remove(w *waiter) bool {
	i := slices.Index(w.line.waiters, w)
	if i < 0 {
		return false
	}
	w.line.waiters = slices.Delete(w.line.waiters, i, i+1)
	if len(w.line.waiters) == 0 {
		at := slices.Index(f.lines, w.line)
		f.lines = slices.Delete(f.lines, at, at+1)
	}
	f.n--
	return true
}
