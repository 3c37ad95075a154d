package mqtt

import (
	"math"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
)

// A broker sends as many unacknowledged messages as the session's Receive Maximum allows, queues some
// more, and drops the rest. With a window of 64 and Mosquitto's queue of 1,000, a pause of 4.3 seconds
// loses messages at 250 a second. So an MQTT 5 session reads ahead: it announces a large window, and
// the messages wait in its routes. They stay unacknowledged, so the broker still has them after a crash.
//
// MQTT has no window in bytes. When its memory is full, the session stops reading, and keeps sending pings.
// A session that also publishes must read on to see its acknowledgements. It discards further messages
// without acknowledging them, and reconnects once it has caught up, so that the broker sends them again.
const (
	readAheadWindow = document.ReadAheadWindow
	// maxReadAheadBytes limits the unsettled messages. Each counts messageOverhead more.
	maxReadAheadBytes = 32 << 20
	messageOverhead   = 512
	propertyOverhead  = 32
	// redeliveryGrace is how long that reconnect does not count as an outage. It follows the repair of a
	// target, and would otherwise revert the repair's trial.
	redeliveryGrace = 5 * time.Second
)

// readsAhead reports whether the next connection should have the large window. mu is held.
func (s *Session) readsAhead() bool {
	return document.ReadsAhead(s.cfg.Session, s.subs.reading, s.cfg.IsTarget)
}

// nextWindow returns the Receive Maximum for a new connection.
func (s *Session) nextWindow() (window int, readsAhead bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	least := 1
	readsAhead = s.readsAhead()
	if readsAhead {
		least = readAheadWindow
	}
	window = max(s.cfg.Window(), least)
	return min(window, math.MaxUint16), readsAhead
}

// memoryOf estimates the memory that an unsettled message occupies.
func memoryOf(p *packet) int {
	if p.oversized > 0 {
		return oversizedPrefix
	}
	// The payload keeps the whole packet alive, and the other fields are copies.
	fields := len(p.msg.Topic) + publish5Size(&p.msg)
	return messageOverhead + len(p.msg.Payload) + 2*fields + propertyOverhead*len(p.msg.Properties)
}

// memoryFull reports whether the session holds as much as it may. The last message can exceed the limit,
// so one of any size gets through. mu is held.
func (s *Session) memoryFull(l *link) bool {
	if s.cfg.MemoryShare != nil && s.in.held > 0 && s.in.heldBytes >= s.cfg.MemoryShare() {
		return true
	}
	// Within the share, the routes get their in_flight messages whatever their size.
	return l.readsAhead && s.in.heldBytes >= maxReadAheadBytes && s.in.held >= s.cfg.Window()
}

// defers reports whether a new message of QoS 1 or 2 must be left to the next connection. To keep the
// order, that then applies to all later ones. mu is held.
func (s *Session) defers(l *link) bool {
	if !s.memoryFull(l) || !s.cfg.IsTarget() {
		return l.deferring
	}
	// Any other session would lose the message, and has a small window to limit it.
	if l.readsAhead || s.cfg.Session.Durable() {
		l.deferring = true
		l.incomplete = true
	}
	return l.deferring
}

// requestRedelivery replaces a connection that lacks messages, once it has acknowledged all others.
// mu is held.
func (s *Session) requestRedelivery(l *link) {
	if !l.incomplete || l.leaving {
		return
	}
	if len(s.in.order) == 0 && !s.memoryFull(l) {
		s.redeliver(l)
	}
}

// redeliver replaces l, so that the broker sends its unacknowledged messages again. mu is held.
func (s *Session) redeliver(l *link) {
	s.redeliveryAt = time.Now()
	l.redelivering = true
	if l.hasGap && !l.deferring {
		s.skipped.fetchedAt = s.redeliveryAt
	}
	s.reconnect("reconnecting to receive the rest of the broker's unacknowledged messages")
}

// reconnect replaces the current connection without a backoff. mu is held.
func (s *Session) reconnect(message string) {
	s.state, s.since = bridge.Connecting, s.cfg.Now() // so that a trial cannot converge before it
	s.cfg.Log.Info(message, "session", s.cfg.Session.ID)
	s.skipBackoff()
	s.leaveLocked(s.link)
}
