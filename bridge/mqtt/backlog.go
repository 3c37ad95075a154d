package mqtt

import (
	"slices"
	"time"
)

// Backlog describes the effects of a session's unacknowledged messages on its connection.
type Backlog struct {
	// Forwarded counts the settled messages whose acknowledgements wait behind an unsettled one. A new
	// session would receive them again.
	Forwarded int
	// WindowFull is how long the broker seems to have been unable to deliver more, or 0.
	WindowFull time.Duration
	// MemoryFull is how long the session has stayed at or near its memory limit, or 0.
	MemoryFull time.Duration
	// DelaysResponses is true if the broker's responses wait behind incoming messages.
	DelaysResponses bool
}

// Backlog returns the session's backlog, which is zero while it is disconnected.
func (s *Session) Backlog() Backlog {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, now := s.link, s.cfg.Now()
	if l == nil {
		return Backlog{}
	}
	unacked := len(s.in.order)
	b := Backlog{Forwarded: max(unacked-s.in.held, 0), DelaysResponses: s.delaysResponses(l)}
	if !s.in.fullSince.IsZero() {
		b.MemoryFull = now.Sub(s.in.fullSince)
	}
	atAnnouncedWindow := !l.old && unacked >= l.window
	atOwnLimit := l.deferring || s.readerPaused(l)
	if atAnnouncedWindow || atOwnLimit || l.arrivals.suggestFullWindow(unacked, now) {
		b.WindowFull = l.arrivals.silence(now)
	}
	return b
}

// longDownload is how many messages in a row show that a late response waits behind them.
const longDownload = 16

// delaysResponses implements Backlog.DelaysResponses. mu is held.
func (s *Session) delaysResponses(l *link) bool {
	responseIsLate := l.requests.probe != 0 && !l.pings.hasResponse(l.requests.probe)
	downloading := l.consecutiveMessages >= longDownload && l.arrivals.silence(s.cfg.Now()) < responseTimeout
	return s.readerPaused(l) || (responseIsLate && downloading)
}

// A broker may grant a smaller window than the session announces, and does not say so. A full window
// then looks like publishers that have gone quiet. The session tells them apart by how many messages the
// silence would have brought at the earlier rate.
//
// Suppose that 250 messages a second stop with 32 unacknowledged. That is a common window, so the lack of
// 30 more is enough. If they stop at 37, a round of sensors may just have ended. Then 256 must be
// missing, also at the rate of the last 256, which includes the pauses between rounds.
const (
	shortHistory = 10
	longHistory  = 256 // a quarter of the usual queue, so that there is time to react
)

// commonWindows holds the windows that brokers often have by default.
var commonWindows = []int{10, 16, 20, 32, 50, 64, 100, 128}

// arrivals records when a connection's latest messages of QoS 1 and 2 arrived. Session.mu guards it.
type arrivals struct {
	times [longHistory]time.Time // a ring, whose first entry is the start of the connection
	count uint64
}

func (a *arrivals) add(now time.Time) {
	a.count++
	a.times[a.count%longHistory] = now
}

func (a *arrivals) latest() time.Time { return a.times[a.count%longHistory] }

func (a *arrivals) silence(now time.Time) time.Duration { return now.Sub(a.latest()) }

// interval returns the mean time between the last n messages. At least one must have arrived.
func (a *arrivals) interval(n uint64) time.Duration {
	gaps := min(n-1, a.count)
	first := a.times[(a.count-gaps)%longHistory]
	return a.latest().Sub(first) / time.Duration(gaps)
}

func (a *arrivals) suggestFullWindow(unacked int, now time.Time) bool {
	if unacked == 0 || a.count == 0 {
		return false
	}
	if slices.Contains(commonWindows, unacked) {
		return a.silence(now) >= 3*shortHistory*a.interval(shortHistory)
	}
	interval := max(a.interval(shortHistory), a.interval(longHistory))
	return a.silence(now) >= longHistory*interval
}
