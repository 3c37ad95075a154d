package mqtt

import (
	"slices"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/topic"
)

// echoes describes the messages that a session both publishes and subscribes to.
type echoes struct {
	// looping holds the filters that receive messages which loop detection discards.
	looping map[string]bool
	// needed is true if a route forwards such messages. No subscription then uses No Local, because
	// some brokers apply it to all of a client's overlapping subscriptions.
	needed bool
}

// Fit adapts the session to the routes of d. Call it before they start. It does not wait for the disk;
// see Record.
func (s *Session) Fit(d *document.Document) {
	qos, widest, e := 0, 0, echoes{}
	var reading []document.Route
	states := s.statesOf(d)
	for _, r := range d.Routes {
		if r.From.Session == s.cfg.Session.ID {
			reading, widest = append(reading, r), max(widest, r.InFlight)
		}
		if r.To.Session == s.cfg.Session.ID {
			qos = max(qos, r.To.QoS)
		}
	}
	if s.cfg.Session.NoLocal {
		e = echoesOf(d, s.cfg.Session)
	}
	previous := s.loadRecord()
	var done after
	defer done.run()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.publishQoS, s.widestRoute, s.subs.echoes, s.subs.reading = qos, widest, e, reading
	s.subs.planned = nil
	s.established = s.established || previous.Established
	for _, r := range previous.Routes {
		s.retire(r.Filter, r.ID)
	}
	for _, wire := range previous.Filters {
		s.retire(wire, "")
	}
	s.resumeRecord(previous)
	s.noteEdits(slices.Concat(previous.Routes, s.subs.states), states)
	s.restores.setsRetain = slices.ContainsFunc(reading, func(r document.Route) bool { return r.To.Retain == document.RetainSet })
	s.widen()
	s.in.wakeReader()
	for _, sub := range s.subs.all {
		if !sub.ending && sub.noLocal != s.subs.noLocal(sub) {
			s.ask(sub)
		}
	}
	s.pump(&done)
}

// narrow reports whether a route's in_flight exceeds the connection's Receive Maximum. mu is held.
func (s *Session) narrow() bool {
	return s.link != nil && !s.link.old && min(s.widestRoute, s.cfg.Window()) > s.link.window
}

// widen replaces a narrow connection, because only CONNECT can raise Receive Maximum. A session that
// is not durable would lose its queued messages, so it waits for the next reconnect. mu is held.
func (s *Session) widen() {
	if s.link == nil || !s.cfg.Session.Durable() {
		return
	}
	beginsToReadAhead := s.readsAhead() && !s.link.readsAhead
	if s.narrow() || beginsToReadAhead {
		s.reconnect("reconnecting to apply a higher in_flight")
	}
}

func echoesOf(d *document.Document, self document.Session) echoes {
	type output struct {
		topics topic.Reach
		origin document.Session
	}
	var outputs []output
	for _, r := range d.Routes {
		for _, to := range []document.To{r.To, {Session: r.DeadLetter.Session, Topic: r.DeadLetter.Topic}} {
			if to.Session == self.ID {
				origin, _ := d.Session(r.From.Session)
				outputs = append(outputs, output{to.Topic.Reach(r.From.Topic, topic.MQTT), origin})
			}
		}
	}
	e := echoes{looping: map[string]bool{}}
	for _, r := range d.Routes {
		if r.From.Session != self.ID {
			continue
		}
		target, _ := d.Session(r.To.Session)
		otherBroker := target.Endpoint() != "" && target.Endpoint() != self.Endpoint()
		for _, o := range outputs {
			if !o.topics.Meets(r.From.Topic) {
				continue
			}
			if !otherBroker || o.origin.URL != target.URL || o.origin.Kind != target.Kind {
				return echoes{needed: true}
			}
			e.looping[r.From.Topic.String()] = true
		}
	}
	return e
}

// noLocal reports whether sub should set No Local, which a shared subscription must not (MQTT 5.0
// §3.8.3.1). Clearing it interrupts the subscription, so it stays set while it does no harm.
func (b *subscriptions) noLocal(sub *subscription) bool {
	return sub.Share == "" && !b.echoes.needed && (sub.noLocal || b.echoes.looping[sub.wire])
}
