package function

import (
	"sync"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// admission limits running and queued calls in total, per owner and per function.
type admission struct {
	perFunction, waitingPerFunc int
	running, queued             fair.Budget

	mu      sync.Mutex
	waiting rotation
}

// place is one function's admission state. The zero value represents an idle function.
type place struct {
	line
	running int
}

// enter acquires a call slot, and returns the owner that it is charged to. It returns false if the
// queue is full or done's channel closes first.
func (a *admission) enter(p *place, owner fair.Owner, done func() <-chan struct{}) (charged fair.Owner, ok bool) {
	a.mu.Lock()
	if len(p.waiters) > 0 {
		owner = p.owner // the zone may have been transferred since
	} else if a.start(p, owner) {
		a.mu.Unlock()
		return owner, true
	}
	if len(p.waiters) >= a.waitingPerFunc || !a.queued.Take(owner, 1) {
		a.mu.Unlock()
		return owner, false
	}
	defer a.queued.Release(owner, 1)
	p.place = p
	w := a.waiting.push(&p.line, owner)
	a.mu.Unlock()
	select {
	case <-w.granted:
		return owner, true
	case <-done():
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return owner, !a.waiting.remove(w)
}

func (a *admission) leave(p *place, owner fair.Owner) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.running.Release(owner, 1)
	p.running--
	for a.waiting.n > 0 && a.running.Used() < a.running.Limit && a.waiting.pop(func(l *line) bool { return a.start(l.place, l.owner) }) {
	}
}

// start assigns a slot if the function and its owner are below their limits.
func (a *admission) start(p *place, owner fair.Owner) bool {
	if p.running >= a.perFunction || !a.running.Take(owner, 1) {
		return false
	}
	p.running++
	return true
}

// counts returns the number of running and queued calls.
func (a *admission) counts() (running, waiting int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return int(a.running.Used()), a.waiting.n
}
