package function

import (
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

const (
	// lightTime is the execution time after which a call is classed as heavy.
	lightTime = time.Millisecond
	// slice is the time slice of a heavy call.
	slice = 2 * time.Millisecond
)

// processors schedules calls onto CPUs. With more than one CPU, heavy calls leave one free for
// short calls, network I/O and the node's other work.
type processors struct {
	slots, heavySlots int

	mu             sync.Mutex
	running, heavy int // heavy is a subset of running
	light, long    rotation
	// served is the owner of the last light call that had to wait, and passed is set if that owner's
	// light calls are giving way to a heavy call of another.
	served fair.Owner
	passed bool
}

func newProcessors(n int) *processors { return &processors{slots: n, heavySlots: max(n-1, 1)} }

// turn is one call's scheduling state.
type turn struct {
	light, long *line // the function's queues
	owner       fair.Owner
	heavy       bool
	holds       bool
	since       time.Time     // when the processor was acquired
	used        time.Duration // execution time in earlier turns
}

// take acquires a processor. It returns false if done's channel closes first.
func (p *processors) take(t *turn, done func() <-chan struct{}) bool {
	p.mu.Lock()
	if p.free(t) {
		p.grant(t)
		p.mu.Unlock()
		t.begin()
		return true
	}
	w := p.wait(t)
	p.mu.Unlock()
	return p.await(t, w, done)
}

func (t *turn) begin() { t.holds, t.since = true, time.Now() }

func (p *processors) free(t *turn) bool {
	return p.running < p.slots && (!t.heavy || p.heavy < p.heavySlots)
}

func (p *processors) grant(t *turn) {
	p.running++
	if t.heavy {
		p.heavy++
	}
}

func (p *processors) wait(t *turn) *waiter {
	if t.heavy {
		return p.long.push(t.long, t.owner)
	}
	return p.light.push(t.light, t.owner)
}

func (p *processors) await(t *turn, w *waiter, done func() <-chan struct{}) bool {
	select {
	case <-w.granted:
		t.begin()
		return true
	case <-done():
	}
	p.mu.Lock()
	queue := &p.light
	if t.heavy {
		queue = &p.long
	}
	gone := queue.remove(w)
	p.mu.Unlock()
	if !gone {
		t.begin() // granted concurrently; the caller releases it
	}
	return false
}

// give releases t's processor, if it holds one.
func (p *processors) give(t *turn) {
	if !t.holds {
		return
	}
	t.used += time.Since(t.since)
	t.holds = false
	p.mu.Lock()
	p.running--
	if t.heavy {
		p.heavy--
	}
	p.next()
	p.mu.Unlock()
}

// next assigns free processors to waiters, serving light calls first. One owner's light calls
// alternate with the heavy calls of others, which a flood would otherwise starve.
func (p *processors) next() {
	for p.running < p.slots && p.light.n > 0 {
		owner := p.light.next()
		p.passed = !p.passed && owner == p.served && p.heavy < p.heavySlots && p.long.n > 0 && p.long.next() != owner
		if p.running++; p.passed {
			p.heavy++
			p.long.pop(nil)
		} else {
			p.served = owner
			p.light.pop(nil)
		}
	}
	for p.running < p.slots && p.heavy < p.heavySlots && p.long.pop(nil) {
		p.running++
		p.heavy++
	}
}

// pass is called periodically by a running call. If another call is due, it yields the processor
// and waits to reacquire one. It returns false if done's channel closes first.
func (p *processors) pass(t *turn, now time.Time, done func() <-chan struct{}) bool {
	held := now.Sub(t.since)
	p.mu.Lock()
	becomes := !t.heavy && t.used+held > lightTime
	lightDue := p.light.n > 0 && p.running >= p.slots && !(p.passed && p.light.next() == p.served && held < slice)
	stay := !becomes && (!t.heavy || !(lightDue || p.long.n > 0 && held >= slice))
	if becomes && p.heavy < p.heavySlots {
		t.heavy, stay = true, true
		p.heavy++
	}
	if stay {
		p.mu.Unlock()
		return true
	}
	t.used += held
	t.holds = false
	p.running--
	if t.heavy {
		p.heavy--
	}
	t.heavy = true
	w := p.wait(t)
	p.next()
	p.mu.Unlock()
	return p.await(t, w, done)
}
