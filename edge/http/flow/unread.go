package flow

import "time"

const (
	// slowestReader is the rate, in bytes a second, that a client is given to read what it was sent.
	slowestReader = 2 << 10
	// maxReadTime limits how long after the last write that may take.
	maxReadTime = 10 * time.Minute
)

// Unread estimates when a client will have read what was sent to it. Megabytes can wait in the
// buffers on the way, and nothing tells the sender. Closing the connection earlier can destroy them
// (RFC 9112 §9.6). Its times are readings of any monotonic clock.
type Unread struct{ until time.Duration }

// Add records that n bytes were sent.
func (u *Unread) Add(n int, now time.Duration) {
	needed := time.Duration(n) * time.Second / slowestReader
	u.until = min(max(u.until, now)+needed, now+maxReadTime)
}

// Left returns how much longer a slow client needs.
func (u *Unread) Left(now time.Duration) time.Duration { return max(u.until-now, 0) }
