package mqtt

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// A broker queues messages while a session is disconnected or does not acknowledge, and silently drops
// those beyond its limit. The session cannot see that, but it can see how long the queue was: after
// such a pause, it counts the messages until the queue is empty.
//
// A broker with a queue keeps the session's window full. It reads packets in order, so it has refilled
// the window before it answers a ping that follows some acknowledgements. If clearly fewer messages
// are then unacknowledged than there were at most, the queue is empty.
//
// Messages that the session reads ahead have not been queued, so they do not count.

const (
	// smallWindow is below the number of unacknowledged messages that brokers allow by default.
	smallWindow = 10
	// largeWindow is above it. A broker that sends more is taken to follow the announced window.
	largeWindow = 256
	// drainPoll is how often DrainQueue checks its progress.
	drainPoll = 10 * time.Millisecond
)

// queueGauge measures the broker's queue. Its positions count the QoS 1 and 2 messages that the session
// has received. Session.mu guards it.
type queueGauge struct {
	received uint64
	idleAt   uint64    // the position at which every message was last acknowledged
	checks   [2]uint64 // the positions at the latest check and the one before

	measuring  bool
	since      time.Time  // when the pause began; zero if that is not known
	notBefore  time.Time  // a time before a pause whose beginning is not known
	suspected  *suspicion // until checkSuspicion takes it
	from       uint64     // the position at which the count began
	overflowed bool       // the measurement has reported a possible loss
	window     int        // the most unacknowledged messages during the measurement
	resuming   bool       // the queue from the time offline is still filling the window
	paused     bool       // the session has stopped reading during the measurement

	recoveredUntil uint64 // the position of the latest skipped message to arrive; 0 once a restore is requested

	ping        uint64 // the number of the ping that tests for an empty queue; 0 if no such ping is pending
	pingedAt    uint64 // the position when it was sent
	pingUnacked int
}

func (q *queueGauge) begin(since time.Time, from uint64) {
	if !q.measuring {
		q.measuring, q.since, q.from = true, since, from
	}
}

// resume prepares for a new connection. A session that is present has a queue from its time offline.
func (q *queueGauge) resume(present bool, offlineAt, connectedAt time.Time) {
	if !q.measuring {
		q.notBefore = connectedAt
	}
	q.measuring, q.window, q.ping = q.measuring && present, 0, 0
	q.resuming = present
	if present {
		q.begin(offlineAt, q.received)
	}
}

// checkQueue begins a measurement if a message has been unacknowledged since the previous check.
func (s *Session) checkQueue(l *link) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q, unacked := &s.queue, len(s.in.order)
	acked := q.received - uint64(unacked)
	lags := unacked > 0 && acked < q.checks[0]
	if lags {
		from := max(q.checks[1], q.idleAt)
		if l.readsAhead {
			from = min(from+uint64(unacked), q.received)
		}
		q.begin(time.Now().Add(-2*watchInterval), from)
		q.window = max(q.window, unacked)
		q.paused = q.paused || s.readerPaused(l)
	}
	if q.resuming && unacked > 0 { // a blocked session sends no acknowledgement that a ping could follow
		s.probeQueue()
	}
	s.restoreAfterRecovery()
	keepsUp := !lags && unacked <= s.cfg.Window()
	s.fetchSkipped(l, keepsUp)
	s.requestRedelivery(l)
	q.checks = [2]uint64{q.received, q.checks[0]}
}

// countQueued counts a message that was added to the inbox, and notes a queue that may have
// overflowed. mu is held.
func (s *Session) countQueued() {
	q := &s.queue
	q.received++
	if !q.measuring {
		return
	}
	if s.windowHadRoom() {
		q.from++
	}
	q.window = max(q.window, len(s.in.order))
	if q.received-q.from < s.fullQueue() {
		return
	}
	q.from = q.received
	q.suspected = cmp.Or(q.suspected, &suspicion{since: q.since, notBefore: cmp.Or(q.since, q.notBefore)})
}

// windowHadRoom reports whether the broker could send the latest message without queueing it. mu is held.
func (s *Session) windowHadRoom() bool {
	q, l := &s.queue, s.link
	// Some versions of Mosquitto exceed the window while they empty a queue.
	if !l.readsAhead || q.resuming || len(s.in.order) > l.window {
		return false
	}
	stillFilling := len(s.in.order) > q.window
	neverFull := !q.paused && q.window > largeWindow && q.window < l.window*3/4
	return stillFilling || neverFull
}

// queueLimit returns how many messages the broker is taken to queue.
func (s *Session) queueLimit() uint64 { return uint64(cmp.Or(s.cfg.Session.QueueLimit, usualQueue)) }

// fullQueue returns the count from which a queue may have been full. It is below the limit, because
// unfinished exchanges take part of that.
func (s *Session) fullQueue() uint64 { return s.queueLimit() * 9 / 10 }

// Behind reports whether the broker may have messages for the session that it cannot deliver yet.
func (s *Session) Behind() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	unacked := len(s.in.order)
	draining := s.queue.measuring && (unacked > 0 || s.queue.ping != 0)
	if s.link == nil || s.link.incomplete {
		return true // only the next connection can deliver them
	}
	return draining || unacked >= min(s.link.window, smallWindow) || s.readerPaused(s.link)
}

// probeQueue follows the acknowledgements of a measurement with a ping. mu is held.
func (s *Session) probeQueue() {
	q, l := &s.queue, s.link
	if len(s.in.order) == 0 {
		q.idleAt = q.received
	}
	if !q.measuring || q.ping != 0 || l.leaving {
		return
	}
	l.sendPing()
	q.ping, q.pingedAt = l.pings.sent, q.received
	q.pingUnacked = len(s.in.order) + len(s.in.received) // QoS 2 occupies the window until PUBCOMP
}

// queueProbed ends the measurement if the response to its ping shows an empty queue. mu is held.
func (s *Session) queueProbed(l *link) {
	q := &s.queue
	if q.ping == 0 || !l.pings.hasResponse(q.ping) {
		return
	}
	q.ping = 0
	q.resuming = false
	unacked := q.pingUnacked + int(q.received-q.pingedAt)
	q.window = max(q.window, unacked)
	if unacked*4 < q.window*3 {
		s.endMeasurement()
	} else if len(s.in.order)+len(s.in.received) == 0 {
		s.probeQueue() // no acknowledgement is left that would send the next ping
	}
}

// endMeasurement restores the retained values that an overflow may have dropped. Earlier, the rest of
// the queue would replace them with older ones. mu is held.
func (s *Session) endMeasurement() {
	q := &s.queue
	if q.overflowed {
		s.requestRestores()
	}
	q.measuring, q.overflowed, q.window = false, false, 0
	q.paused = false
}

// requestRestores requests a restore for each route that retains messages. mu is held.
func (s *Session) requestRestores() {
	for _, r := range s.subs.states {
		if r.retains {
			s.restores.request(r.ID)
		}
	}
}

// DrainQueue ends the session's subscriptions at the broker, and waits until the routes have settled
// every message that it had queued. It fails if the session is not connected, or if ctx ends first.
func (s *Session) DrainQueue(ctx context.Context) error {
	if err := s.awaitEmptyQueue(ctx, s.endSubscriptions()); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.established = false // the session can expire without a loss
	return nil
}

// CatchUp is like DrainQueue, but keeps the subscriptions.
func (s *Session) CatchUp(ctx context.Context) error {
	s.mu.Lock()
	l := s.link
	s.mu.Unlock()
	return s.awaitEmptyQueue(ctx, l)
}

// awaitEmptyQueue waits until a ping on l, which may be nil, gets its response without a message before it.
func (s *Session) awaitEmptyQueue(ctx context.Context, l *link) error {
	var ping, pingedAt uint64
	for {
		s.mu.Lock()
		if l != nil && l.incomplete && s.link != nil { // the rest of the queue follows a reconnect
			l, ping = s.link, 0
		}
		connected := l != nil && s.link == l
		settled := len(s.in.order)+len(s.in.received)+len(s.subs.leaving) == 0
		switch {
		case l != nil && l.incomplete:
		case !connected:
			s.mu.Unlock()
			return errNotConnected
		case !settled:
		case ping == 0 || pingedAt != s.queue.received:
			l.sendPing()
			ping, pingedAt = l.pings.sent, s.queue.received
		case l.pings.hasResponse(ping):
			s.mu.Unlock()
			return nil
		}
		s.mu.Unlock()
		if !wait.Sleep(ctx, drainPoll) {
			return fmt.Errorf("its queue is not empty yet: %w", ctx.Err())
		}
	}
}

// endSubscriptions unsubscribes at the broker, but leaves the routes their messages. It returns the
// connection, or nil.
func (s *Session) endSubscriptions() *link {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sub := range s.subs.all {
		if s.link != nil && !sub.ending && s.link.forbids(sub, 0) == "" {
			sub.ending, s.subs.unwanted[sub.wire] = true, true
			s.cancel(sub.wire)
		}
	}
	return s.link
}
