package mqtt

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/bridge/topic"
)

// A durable session keeps the subscriptions of earlier documents, and MQTT cannot list them. The
// session learns of them from its record, or failing that from the identifiers of their messages.
// Those messages are still routed by topic, because the broker may have queued no other copy.

// Limits of trace, whose work doubles with each level of a topic.
const (
	maxTracedLevels = 10
	maxTraced       = 256
)

func wireOf(r document.Route) string {
	return wire(session.Subscription{Filter: r.From.Topic, Share: r.From.Share})
}

// endedSubscription is a subscription for which the broker may still have queued messages.
type endedSubscription struct {
	filter topic.Filter
	route  string // that had it; empty if that is not known
}

// noteEnded records the end of a subscription. It remembers as many as a document has routes.
func (b *subscriptions) noteEnded(wire, route string) {
	if shared, ok := strings.CutPrefix(wire, "$share/"); ok {
		_, wire, _ = strings.Cut(shared, "/")
	}
	filter, err := topic.ParseFilter(topic.MQTT, wire)
	known := slices.ContainsFunc(b.ended, func(e endedSubscription) bool { return e.filter.String() == wire })
	if err != nil || (known && route == "") {
		return
	}
	b.ended = append(b.ended, endedSubscription{filter, route})
	b.ended = b.ended[max(len(b.ended)-document.MaxRoutes, 0):]
}

// sinkOfEnded returns the sink that keeps a message of an ended subscription as a dead letter, or nil
// if it has none. That is its route, if that still exists and has a place for them. mu is held.
func (s *Session) sinkOfEnded(name string) session.Sink {
	b := &s.subs
	for _, e := range slices.Backward(b.ended) {
		if _, matches := e.filter.Match(name); !matches {
			continue
		}
		keeps := slices.ContainsFunc(b.reading, func(r document.Route) bool { return r.ID == e.route && !r.DeadLetter.IsZero() })
		if sub := b.find(e.route); keeps && sub != nil {
			return sub.sinkOf(e.route)
		}
		if s.cfg.Orphaned != nil {
			return func(d *session.Delivery) { s.cfg.Orphaned(e.route, d) }
		}
	}
	return nil
}

// retire removes a subscription from the broker, unless it is in use. route had it, and is empty if
// that is not known. mu is held.
func (s *Session) retire(wire, route string) {
	b := &s.subs
	if b.unwanted[wire] || slices.ContainsFunc(b.reading, func(r document.Route) bool { return wireOf(r) == wire }) ||
		slices.ContainsFunc(b.all, func(sub *subscription) bool { return sub.wire == wire }) {
		return
	}
	s.cfg.Log.Info("removing a subscription that the document no longer has", "session", s.cfg.Session.ID, "filter", wire)
	b.unwanted[wire] = true
	b.noteEnded(wire, route)
	if s.link != nil {
		s.cancel(wire)
	}
}

// trace removes the subscription that has an unknown identifier. An identifier is a hash of the filter,
// so trace tries each filter that matches the message's topic. The caller must hold s.mu.
func (s *Session) trace(identifier int, name string) {
	b := &s.subs
	if !s.cfg.Session.Durable() || b.traced[identifier] || len(b.traced) >= maxTraced {
		return
	}
	b.traced[identifier] = true
	prefixes := map[string]bool{"": true}
	for _, r := range b.reading {
		prefixes[wire(session.Subscription{Share: r.From.Share})] = true
	}
	for _, filter := range filtersMatching(name) {
		for prefix := range prefixes {
			if identifierOf(prefix+filter) == identifier {
				s.retire(prefix+filter, "")
			}
		}
	}
}

// filtersMatching returns the filters that match a topic and have no wildcard beyond
// maxTracedLevels.
func filtersMatching(name string) []string {
	var all []string
	style, heads := topic.MQTT, []string{""}
	for i, level := range strings.SplitN(name, style.Separator, maxTracedLevels+1) {
		var longer []string
		for _, head := range heads {
			all = append(all, head+style.Rest)
			if longer = append(longer, head+level+style.Separator); i < maxTracedLevels {
				longer = append(longer, head+style.One+style.Separator)
			}
		}
		heads = longer
	}
	for _, head := range heads {
		all = append(all, head+style.Rest, strings.TrimSuffix(head, style.Separator))
	}
	return all
}
