package route

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/guardyn-edge/guardyn/bridge/letters"
	"github.com/guardyn-edge/guardyn/bridge/loop"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/bridge/topic"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
)

// Properties added to a dead letter to record its cause and origin.
const (
	ReasonProperty = "gdn-reason"
	RouteProperty  = "gdn-route"
	TopicProperty  = "gdn-topic" // the original topic
)

// refuse counts a permanently rejected message and dead-letters it.
func (r *Route) refuse(w *work, why error) {
	r.countFailure(&r.counts.refused)
	r.bury(w, why)
}

// bury sends an undeliverable message to the dead-letter destination and settles it once it is
// stored. Without a destination, it falls back on storeOrDrop.
func (r *Route) bury(w *work, why error) {
	reason := why.Error()
	r.mu.Lock()
	r.err = reason
	r.mu.Unlock()
	dead, d := r.cfg.Route.DeadLetter, w.d
	switch {
	case d.Resent:
		r.drop(w, reason)
	case r.letter != nil:
		r.letter.Add(letters.Of(d, r.cfg.Route.ID, reason, r.cfg.Now()), func() { r.settle(w); r.pump() })
	case r.cfg.Dead != nil:
		out := &session.Outgoing{Message: d.Message, Retries: &r.retry, NoDeadLetter: true, Withdrawn: &w.tenure.withdrawn, Fenced: w.tenure.fenced}
		var err error
		if out.Topic, err = dead.Topic.Topic(r.rules.style.from, r.rules.style.dead, d.Topic, w.captures); err != nil {
			r.lost(w, reason, err)
			return
		}
		out.QoS, out.Retain, out.Expires = 1, false, time.Time{}
		harmless(&out.Message)
		in := loop.FingerprintOf(d.Topic, d.Payload)
		if out.ID != "" {
			out.ID += " dead letter"
		}
		out.ID = r.rules.key(in, &out.Message)
		out.Properties = append(out.Properties, session.Property{Name: ReasonProperty, Value: session.Escape(reason)},
			session.Property{Name: RouteProperty, Value: r.cfg.Route.ID}, session.Property{Name: TopicProperty, Value: session.Escape(d.Topic)},
			r.rules.path.MarkDeadLetter(in, &out.Message))
		out.Done = func(err error) {
			switch {
			case err == nil:
				r.settle(w)
			case isRefusal(err) && !w.tenure.ended():
				r.lost(w, reason, err)
			}
			r.pump()
		}
		r.cfg.Dead.Send(out)
	default:
		r.storeOrDrop(w, reason)
	}
}

// storeOrDrop gives a message that no dead-letter destination takes to Config.Store. It drops the message
// if that fails, because the operator has not chosen to let a disk block the route.
func (r *Route) storeOrDrop(w *work, reason string) {
	drop := func(reason string) {
		r.cfg.Log.Warn("dropping a permanently rejected message",
			"route", r.cfg.Route.ID, "topic", w.d.Topic, "bytes", len(w.d.Payload), "reason", reason)
		r.drop(w, reason)
	}
	// An HTTP client is told instead, and an oversized message has no payload to send again.
	if r.cfg.Store == nil || r.reports || w.d.Oversized > 0 {
		drop(reason)
		return
	}
	r.cfg.Store(letters.Of(w.d, r.cfg.Route.ID, reason, r.cfg.Now()), func(err error) {
		switch {
		case err == nil:
			r.settle(w)
		case !w.tenure.ended(): // otherwise the message belongs to a successor or the source
			drop(reason + "; " + err.Error())
		}
		r.pump()
	})
}

// mayBeDeadLetter reports whether an unknown subscription may have brought back one of the route's
// own dead letters. Storing that again would never end.
func (r *Route) mayBeDeadLetter(d *session.Delivery) bool {
	from, _ := r.cfg.Document.Session(r.cfg.Route.From.Session)
	dead, _ := r.cfg.Document.Session(r.cfg.Route.DeadLetter.Session)
	everything, _ := topic.ParseFilter(topic.MQTT, topic.MQTT.Rest)
	own, err := topic.ParseFilter(topic.MQTT, d.Topic)
	return from.Endpoint() == dead.Endpoint() && (err != nil || r.cfg.Route.DeadLetter.Topic.Feeds(everything, own))
}

// harmless sanitizes a rejected message, so that the same invalid text cannot cause a rejection or
// disconnect at the dead-letter destination.
func harmless(m *session.Message) {
	properties := make([]session.Property, 0, len(m.Properties)+4)
	for _, p := range m.Properties {
		properties = append(properties, session.Property{Name: session.Escape(p.Name), Value: session.Escape(p.Value)})
	}
	m.Properties, m.ContentType = properties, session.Escape(m.ContentType)
	m.Text = m.Text && utf8.Valid(m.Payload)
	if session.StrictTextFault(m.ResponseTopic) != "" || strings.ContainsAny(m.ResponseTopic, "+#") {
		m.ResponseTopic = ""
	}
	if len(m.Correlation) > session.MaxTextBytes {
		m.Correlation = nil
	}
}

func isRefusal(err error) bool {
	var r *session.Refusal
	return errors.As(err, &r)
}

// unwritten records a failure to write dead letters, or the recovery if err is nil.
func (r *Route) unwritten(waiting int, err error) {
	r.mu.Lock()
	if r.stuck = ""; err != nil {
		r.stuck = fmt.Sprintf("%d dead letters cannot be written yet: %v", waiting, err)
		if waiting == 0 {
			r.stuck = "dead letters cannot be written: " + err.Error()
		}
	}
	r.mu.Unlock()
	if err == nil {
		r.cfg.Log.Info("resumed writing dead letters", "route", r.cfg.Route.ID, "letters", waiting)
		return
	}
	r.cfg.Log.Warn("cannot write dead letters; retrying", "route", r.cfg.Route.ID, "letters", waiting, "error", err)
}

// mended logs the repair of an incomplete last line in the dead-letter file. A crash, power failure
// or full disk can leave one.
func (r *Route) mended(torn durable.Torn) {
	text := "removed an incomplete record from the end of a dead-letter file; the source will redeliver its " +
		"unacknowledged message"
	if !torn.Cut {
		text = "added a missing newline at the end of a dead-letter file"
	}
	r.cfg.Log.Warn(text, "route", r.cfg.Route.ID, "file", r.cfg.Route.DeadLetter.File, "bytes", torn.Size, "begins", session.Escape(torn.Begin))
}

// lost handles a message that the dead-letter destination also rejected.
func (r *Route) lost(w *work, reason string, err error) {
	if w.storedOnTrial { // a revert can still save it
		r.holdUnstored(w)
		return
	}
	r.storeOrDrop(w, reason+"; dead letter: "+err.Error())
}

// Abandon logs and drops the messages that no route takes over after a change.
func (r *Route) Abandon(left []*session.Delivery) {
	for _, d := range left {
		r.cfg.Log.Warn("dropping an unconfirmed message because a change removed its route or source", "route", r.cfg.Route.ID, "topic", d.Topic)
		d.Drop("a change removed its route or source")
	}
}
