package mqtt

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
)

// A durable session at the broker can hold unfinished QoS 2 exchanges from another process. The
// broker acknowledges and discards a new message that reuses one of their identifiers, and they
// occupy its window (MQTT 5.0 §4.3.3). A session that only publishes discards that state. One that
// also subscribes would lose its queued messages that way, so it releases every identifier instead.

// releaseWindow limits unanswered PUBRELs, so that the broker's output queue does not overflow.
const releaseWindow = 256

// orphans are packet identifiers that the broker may hold although no queued message owns them.
type orphans struct {
	inherited int             // how many of the highest identifiers have had no PUBREL yet
	pending   map[uint16]bool // identifiers awaiting PUBCOMP
}

// reservedIDs is how many of the highest identifiers are set aside for QoS 2 in MQTT 3.1.1.
// nats-server retains unreleased messages even across a clean session, so QoS 2 uses a range that
// is small enough to release whenever a session starts.
func (s *Session) reservedIDs() uint16 {
	if s.cfg.Session.Protocol != document.MQTT311 {
		return 0
	}
	return uint16(min(4*max(s.cfg.Session.QoS2Window, 1), int(s.out.maxID/4)))
}

// messageID returns a free identifier for a message that hasRoom has admitted. mu is held.
func (s *Session) messageID(qos int) uint16 {
	if reserved := s.reservedIDs(); qos == 2 && reserved > 0 {
		return max(s.out.lastQoS2%s.out.maxID, s.out.maxID-reserved) + 1
	}
	return s.newID()
}

// forgetBrokerState drops all packet identifiers. Another member may have used the session since
// this one last ran, so they may now name other messages.
func (s *Session) forgetBrokerState() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.in.resume(false)
	s.out.resume(false)
	s.out.orphans.inherited = int(s.out.maxID)
}

// open connects, first discarding an inherited session that is used only to publish. That takes
// several connections, any of which a broker's quota may refuse, so the next call resumes at the
// step that failed.
func (s *Session) open(ctx context.Context) (*link, packet, error) {
	if s.cfg.Session.CleanStart {
		return s.handshakeAny(ctx, true)
	}
	for {
		clean := s.discarding && s.mayDiscard()
		l, ack, err := s.handshakeAny(ctx, clean)
		if err != nil {
			return nil, ack, err
		}
		s.discarding = !clean && ack.present && l.maximumQoS == 2 && s.mayDiscard()
		if s.discarding {
			s.mu.Lock()
			s.retention.found = true
			s.mu.Unlock()
		}
		switch {
		case clean && l.old: // in MQTT 3.1.1 a clean session cannot be durable
			s.mu.Lock()
			s.out.orphans.inherited = int(s.reservedIDs())
			s.mu.Unlock()
		case !s.discarding:
			return l, ack, nil
		}
		s.hangUp(l)
		s.cfg.Backoff.Wait(ctx, 1)
	}
}

// mayDiscard reports whether the broker's session can hold only another process's exchanges.
func (s *Session) mayDiscard() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	mayHaveQueue := len(s.subs.all)+len(s.subs.unwanted) > 0
	return s.out.orphans.inherited == int(s.out.maxID) && !mayHaveQueue && len(s.out.byID) == 0 && s.cfg.IsTarget()
}

// hangUp ends a connection that has only completed its handshake. It waits briefly for the broker
// to close it, so that the next connection does not race with this one.
func (s *Session) hangUp(l *link) {
	defer l.close()
	defer time.AfterFunc(disconnectTimeout, l.close).Stop()
	s.codec.disconnect(&l.buf)
	if _, err := l.nc.Write(l.buf.Bytes()); err == nil {
		_, _ = l.r.ReadByte()
	}
}

// releaseOrphans continues releasing identifiers and reports whether a message of the given QoS
// must wait for that. Sessions that never use QoS 2 send no PUBREL, because brokers without QoS 2
// disconnect on it. mu is held.
func (s *Session) releaseOrphans(l *link, qos int) (wait bool) {
	o := &s.out.orphans
	if o.inherited > 0 && l.maximumQoS == 2 && (qos == 2 || s.cfg.SendsQoS2 != nil && s.cfg.SendsQoS2()) {
		for ; o.inherited > 0 && len(o.pending) < releaseWindow; o.inherited-- {
			s.release(s.out.maxID - uint16(o.inherited-1))
		}
	}
	return qos == 2 && len(o.pending) > 0 || s.awaitsOrphans()
}

// awaitsOrphans reports whether unanswered PUBRELs delay all messages. They stop doing so when no
// route uses QoS 2 any more, because a broker without QoS 2 may never answer. mu is held.
func (s *Session) awaitsOrphans() bool {
	return len(s.out.orphans.pending) > 0 && (s.cfg.SendsQoS2 == nil || s.cfg.SendsQoS2())
}

// release sends PUBREL for an orphaned identifier, now or on the next connection. mu is held.
func (s *Session) release(id uint16) {
	s.out.orphans.pending[id] = true
	if l := s.link; l != nil {
		if s.awaitsOrphans() {
			l.requests.begin(publishing, id)
		}
		putAck(&l.buf, pubrel, id)
		l.signal()
	}
}

// abandonID takes the identifier from a message whose exchange is unfinished. mu is held.
func (s *Session) abandonID(o *outgoing) {
	if o.id != 0 && o.sentQoS == 2 {
		s.release(o.id)
	}
	o.forget(&s.out)
}
