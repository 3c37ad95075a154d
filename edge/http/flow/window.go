package flow

import "time"

const (
	// BaseWindow is the size at which a Window starts.
	BaseWindow = 64 << 10
	// growth is steeper than TCP's slow start, so that the window is never what a new upload waits for.
	growth = 16
	// minPeriod allows for scheduling delays on a link whose round trip is shorter.
	minPeriod = 10 * time.Millisecond
)

// Window sizes the receive window of one stream. It grows while the reader takes much of it in each
// round trip, and shrinks when the stream slows down. Its times are readings of any monotonic clock.
type Window struct {
	Account Account

	extra   int // the size beyond BaseWindow, which is charged to Account
	surplus int // the part of extra that is being given up
	// consumed counts the bytes that were read since the current period began.
	consumed int
	began    time.Duration
}

// Consume records that the reader has taken n bytes. It returns how many the peer may send in return.
// wanted is how many more bytes than its window allows the peer has left to send. It is 0 if the
// reader has not caught up.
func (w *Window) Consume(n, wanted int, now, roundTrip time.Duration) (credit int) {
	size := BaseWindow + w.extra
	if now-w.began > max(2*roundTrip, minPeriod) {
		if w.consumed < size/growth/2 {
			w.surplus = min(w.extra, size/2)
		}
		w.consumed, w.began = 0, now
	}
	w.consumed += n
	if wanted > 0 && w.consumed >= size/2 {
		w.surplus = 0
		return n + w.grow(min(wanted, (growth-1)*size, MaxWindow-size))
	}
	// A window cannot be taken back, so it shrinks by not being renewed.
	kept := min(n, w.surplus)
	w.surplus -= kept
	w.extra -= kept
	w.Account.Release(kept)
	return n - kept
}

// grow adds up to n bytes, and returns how many.
func (w *Window) grow(n int) int {
	if n == 0 {
		return 0
	}
	n = min(n, w.Account.offer())
	if !w.Account.Take(n) {
		return 0
	}
	w.extra += n
	w.consumed = 0
	return n
}

// Close returns the window to the budget. The stream must hold and accept no more data.
func (w *Window) Close() {
	w.Account.Release(w.extra)
	w.extra, w.surplus = 0, 0
}
