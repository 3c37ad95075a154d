package ratelimit

import (
	"crypto/sha256"
	"sync/atomic"
	"time"
)

// Rate is a limit on requests per period. The zero Rate admits everything.
type Rate struct {
	interval int64 // nanoseconds between requests
	ahead    int64 // burst tolerance in nanoseconds
	period   int64
}

// NewRate returns a rate of limit requests per period, or the zero Rate if either is below 1. Rates
// above 1e9 per second are capped at that value.
func NewRate(limit uint32, period time.Duration) Rate {
	if limit < 1 || period < 1 {
		return Rate{}
	}
	interval := max(int64(period)/int64(limit), 1)
	return Rate{interval: interval, ahead: interval * (int64(limit) - 1), period: int64(period)}
}

// admit returns the new theoretical arrival time and, if the request is rejected, the time to wait.
func (r Rate) admit(count, now int64) (next int64, wait time.Duration) {
	// Clamp the arrival time in case the clock moved backwards.
	count = min(max(count, now), now+r.ahead+r.interval)
	if over := count - now - r.ahead; over > 0 {
		return count, time.Duration(over)
	}
	return count + r.interval, 0
}

// Rule is a Rate with its own key space in a Limiter.
type Rule struct {
	Rate
	id   [16]byte
	zone string
}

// NewRule returns a Rule. Rules with the same zone and identity share their counts.
func NewRule(zone, identity string, limit uint32, period time.Duration) *Rule {
	r := &Rule{Rate: NewRate(limit, period), zone: zone}
	whole := sha256.Sum256([]byte(zone + "\x00" + identity))
	copy(r.id[:], whole[:])
	return r
}

// Meter is a rate limiter for a single key that is never evicted. The zero value is ready to use,
// and it is safe for concurrent use. If the clock moves backwards, the returned wait is at most one
// request interval, and requests are admitted again within one period plus that interval.
type Meter struct{ count atomic.Int64 }

// Take admits a request and returns 0, or rejects it and returns the time to wait.
func (m *Meter) Take(r Rate, now time.Time) time.Duration {
	if r.interval == 0 {
		return 0
	}
	at := now.UnixNano()
	for {
		was := m.count.Load()
		next, wait := r.admit(was, at)
		// Store the clamped time of a rejection only after a real clock step. Concurrent callers
		// arrive slightly out of order, and following them back would admit extra requests.
		if wait > 0 && was-next <= r.period || m.count.CompareAndSwap(was, next) {
			return wait
		}
	}
}
