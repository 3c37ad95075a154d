package clientconn

import (
	"sync/atomic"
	"time"
)

// This file spaces out a session's messages and connections to stay within a broker's quotas.

const (
	// period is the time over which a second's messages are spread. The excess allows for catchUp
	// and for delays in the network.
	period = 1050 * time.Millisecond
	// catchUp is how much lateness, such as a timer's, later messages may make up for.
	catchUp = 20 * time.Millisecond
)

// Limiter admits at most a fixed number of messages in any second. A nil Limiter admits all.
type Limiter struct {
	interval time.Duration
	wake     func()
	next     time.Time // when the next message is due
	waiting  atomic.Bool
}

// NewLimiter returns a Limiter for the given rate, or nil if it is 0. After Allow has returned false, wake
// is called on another goroutine when the next message is due.
func NewLimiter(perSecond int, wake func()) *Limiter {
	if perSecond <= 0 {
		return nil
	}
	return &Limiter{interval: period / time.Duration(perSecond), wake: wake}
}

// Allow reports whether a message may be sent now, and counts it if so. Calls must not overlap.
func (l *Limiter) Allow() bool {
	if l == nil {
		return true
	}
	now := time.Now()
	if wait := l.next.Sub(now); wait > 0 {
		if l.waiting.CompareAndSwap(false, true) {
			time.AfterFunc(wait, func() {
				l.waiting.Store(false)
				l.wake()
			})
		}
		return false
	}
	if earliest := now.Add(-catchUp); l.next.Before(earliest) {
		l.next = earliest
	}
	l.next = l.next.Add(l.interval)
	return true
}
