package mqtt

import (
	"bytes"
	"fmt"

	"github.com/guardyn-edge/guardyn/bridge/session"
)

// inbox tracks received messages that have not been acknowledged.
type inbox struct {
	byID map[uint16]*incoming
	// order is the arrival order on this connection, which acknowledgements must follow (MQTT 5.0
	// §4.6).
	order []*incoming
	// received holds the IDs of QoS 2 messages between PUBREC and PUBREL. A PUBLISH with one of
	// these IDs is a duplicate.
	received map[uint16]bool
	held     int    // number of unsettled messages at any QoS
	run      uint32 // counts calls of Run; held covers only the latest
	freed    chan struct{}
}

// incoming is one message of QoS 1 or 2.
type incoming struct {
	id      uint16
	qos     int
	topic   string
	payload []byte
	settled bool
}

func newInbox() inbox {
	return inbox{byID: map[uint16]*incoming{}, received: map[uint16]bool{}, freed: make(chan struct{}, 1)}
}

// resume resets the inbox for a new connection. If the session is present, the broker will
// redeliver unacknowledged messages, so their state is retained.
func (in *inbox) resume(present bool) {
	in.order = nil
	if !present {
		clear(in.byID)
		clear(in.received)
	}
}

// again returns the message that p duplicates, or nil. That message is still in flight, or its
// acknowledgement was lost.
func (in *inbox) again(p packet) *incoming {
	m := in.byID[p.id]
	if m != nil && p.dup && m.qos == p.msg.QoS && m.topic == p.msg.Topic && bytes.Equal(m.payload, p.msg.Payload) {
		return m
	}
	return nil
}

// awaitRoom blocks while too many messages are unsettled, unless the session also publishes. It
// returns false if the connection is lost first.
func (s *Session) awaitRoom(l *link) bool {
	for {
		s.mu.Lock()
		paused := s.readerPaused(l)
		s.mu.Unlock()
		if !paused {
			return true
		}
		select {
		case <-s.in.freed:
		case <-l.done:
			return false
		}
	}
}

// readerPaused reports whether too many messages are unsettled to read more. mu is held.
func (s *Session) readerPaused(l *link) bool {
	return s.in.held >= 2*l.window && s.in.held >= 2*s.cfg.Window() && !s.cfg.IsTarget()
}

// wakeReader makes a paused reader check again.
func (in *inbox) wakeReader() {
	select {
	case in.freed <- struct{}{}:
	default:
	}
}

// take delivers an incoming message to the matching routes.
func (s *Session) take(l *link, p packet) {
	s.delivering.Lock()
	defer s.delivering.Unlock()
	s.mu.Lock()
	if l.leaving { // too late to acknowledge it
		s.mu.Unlock()
		return
	}
	m := (*incoming)(nil)
	if p.msg.QoS > 0 {
		if s.in.received[p.id] {
			putAck(&l.buf, pubrec, p.id)
			s.mu.Unlock()
			l.signal()
			return
		}
		if m = s.in.again(p); m != nil {
			s.in.order = append(s.in.order, m)
			s.countQueued()
			s.acknowledge()
			s.mu.Unlock()
			return
		}
		m = &incoming{id: p.id, qos: p.msg.QoS, topic: p.msg.Topic, payload: p.msg.Payload}
		s.in.byID[p.id] = m
		s.in.order = append(s.in.order, m)
		s.countQueued()
	}
	s.retention.received = s.retention.received || p.msg.Retain
	s.restores.received(&p.msg)
	sinks := s.sinksOf(p)
	left, run := len(sinks), s.in.run
	if left > 0 {
		s.in.held++
	} else {
		s.dropUnmatched(p.msg.Topic, m)
	}
	s.mu.Unlock()
	settle := func() { // called once per sink
		s.mu.Lock()
		defer s.mu.Unlock()
		if left--; left > 0 || run != s.in.run {
			return
		}
		s.in.held--
		s.in.wakeReader()
		if m != nil {
			m.settled = true
			s.acknowledge()
		}
	}
	for _, sink := range sinks {
		d := session.NewDelivery(p.msg, settle)
		d.Oversized = p.oversized
		sink(d)
	}
}

// dropUnmatched counts a message of a session that no route reads from. m is nil at QoS 0. mu is
// held.
func (s *Session) dropUnmatched(topic string, m *incoming) {
	s.unmatched++
	detail := fmt.Sprintf("dropped a message on %.100q, because no route reads from the session", topic)
	if s.loss.Note(s.cfg.Now(), detail) {
		s.cfg.Log.Warn(detail, "session", s.cfg.Session.ID)
	}
	if m != nil {
		m.settled = true
		s.acknowledge()
	}
}

// acknowledge acknowledges settled messages in arrival order. The caller must hold s.mu.
func (s *Session) acknowledge() {
	if s.link == nil {
		return // settled messages are acknowledged on redelivery
	}
	n := 0
	for _, m := range s.in.order {
		if !m.settled {
			break
		}
		n++
		if s.in.byID[m.id] == m {
			delete(s.in.byID, m.id)
		}
		if m.qos == 1 {
			putAck(&s.link.buf, puback, m.id)
			continue
		}
		s.in.received[m.id] = true
		putAck(&s.link.buf, pubrec, m.id)
	}
	if n == 0 {
		return
	}
	clear(s.in.order[:n])
	s.in.order = s.in.order[n:]
	s.probeQueue()
	s.link.signal()
}
