package function

import (
	"slices"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// waiter is a queued call. granted is closed when it may proceed.
type waiter struct {
	line    *line
	granted chan struct{}
}

// line is a FIFO queue of one function's waiters.
type line struct {
	waiters []*waiter
	owner   fair.Owner // of the waiters
	place   *place     // set only for admission queues
}

// rotation serves owners in round-robin order, and each owner's functions in turn.
type rotation struct {
	lines   []*line // non-empty queues in service order
	n       int     // total waiters
	scratch []*line
}

func (f *rotation) push(l *line, owner fair.Owner) *waiter {
	w := &waiter{line: l, granted: make(chan struct{})}
	if len(l.waiters) == 0 {
		l.owner, f.lines = owner, append(f.lines, l)
	}
	l.waiters = append(l.waiters, w)
	f.n++
	return w
}

// pop wakes the first waiter of the next eligible queue and reports whether it found one. The
// optional may callback decides eligibility.
func (f *rotation) pop(may func(*line) bool) bool {
	for i, l := range f.lines {
		if may != nil && !may(l) {
			continue
		}
		w := l.waiters[0]
		l.waiters = slices.Delete(l.waiters, 0, 1)
		f.lines = slices.Delete(f.lines, i, i+1)
		if f.moveToEnd(l.owner); len(l.waiters) > 0 {
			f.lines = append(f.lines, l)
		}
		f.n--
		close(w.granted)
		return true
	}
	return false
}

// moveToEnd puts the queues of owner behind all others.
func (f *rotation) moveToEnd(owner fair.Owner) {
	others, own := f.lines[:0], f.scratch
	for _, l := range f.lines {
		if l.owner == owner {
			own = append(own, l)
		} else {
			others = append(others, l)
		}
	}
	f.lines, f.scratch = append(others, own...), own[:0]
	clear(own)
}

// next returns the owner whose turn it is. There must be a waiter.
func (f *rotation) next() fair.Owner { return f.lines[0].owner }

// remove dequeues w. It returns false if w has already been granted.
func (f *rotation) remove(w *waiter) bool {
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
