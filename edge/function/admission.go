package function

import "sync"

// admission limits running and queued calls, both in total and per function.
type admission struct {
	most, perFunction           int
	mostWaiting, waitingPerFunc int

	mu      sync.Mutex
	running int
	waiting fair
}

// place is one function's admission state. The zero value represents an idle function.
type place struct {
	line
	running int
}

// enter acquires a call slot. It returns false if the queue is full or done's channel closes first.
func (a *admission) enter(p *place, done func() <-chan struct{}) bool {
	a.mu.Lock()
	if a.running < a.most && p.running < a.perFunction && len(p.waiters) == 0 {
		a.running++
		p.running++
		a.mu.Unlock()
		return true
	}
	if a.waiting.n >= a.mostWaiting || len(p.waiters) >= a.waitingPerFunc {
		a.mu.Unlock()
		return false
	}
	p.owner = p
	w := a.waiting.push(&p.line)
	a.mu.Unlock()
	select {
	case <-w.granted:
		return true
	case <-done():
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return !a.waiting.remove(w)
}

func (a *admission) leave(p *place) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.running--
	p.running--
	for a.running < a.most && a.waiting.pop(a.admit) {
	}
}

// admit assigns a slot to the next waiter in l if its function is below its limit.
func (a *admission) admit(l *line) bool {
	if l.owner.running >= a.perFunction {
		return false
	}
	a.running++
	l.owner.running++
	return true
}

// counts returns the number of running and queued calls.
func (a *admission) counts() (running, waiting int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.running, a.waiting.n
}
