package route

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/expression"
	"github.com/guardyn-edge/guardyn/bridge/loop"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/bridge/topic"
)

// action is the result of filtering and transforming a message.
type action int

const (
	send      action = iota
	drop             // excluded by the filter
	fail             // filter evaluation failed
	looped           // forwarding loop detected
	refuse           // cannot be converted for the target
	unmatched        // outside from.topic
	oversized        // the source skipped its payload
)

// styles holds the topic syntax of each of the route's sessions.
type styles struct{ from, to, dead topic.Style }

func stylesOf(d *document.Document, r document.Route) styles {
	of := func(id string) topic.Style {
		s, _ := d.Session(id)
		return s.Kind.Style()
	}
	return styles{of(r.From.Session), of(r.To.Session), of(r.DeadLetter.Session)}
}

// failed reports whether the route's filter or transform could not process the message.
func (a action) failed() bool { return a == fail || a == refuse }

// rules is the immutable part of a route, which decides what to do with a message.
type rules struct {
	route   document.Route
	style   styles
	path    loop.Path
	forgets bool // the route ignores and removes the marks of earlier hops
	// keyPrefix separates the deduplication keys of routes, and of their versions that would make
	// another message from the same input.
	keyPrefix string
}

func newRules(d *document.Document, r document.Route, cfg *Config) *rules {
	prefix := cfg.Origin + "\x00" + r.ID + "\x00"
	if r.Transform.Payload != nil {
		prefix += r.Transform.Payload.String()
	}
	return &rules{
		route: r, style: stylesOf(d, r), path: cfg.Loops.Path(d, r), keyPrefix: prefix,
		forgets: slices.Contains(r.Transform.Remove, document.OriginProperty),
	}
}

// key returns the deduplication key for out, whose ID is still its source's. The fingerprint of the
// input protects against a sender that gives different messages the same ID.
func (r *rules) key(in loop.Fingerprint, out *session.Message) string {
	if out.ID == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(r.keyPrefix + "\x00" + out.Topic + "\x00" + out.ID + string(in[:])))
	return hex.EncodeToString(sum[:16])
}

// prepare filters and transforms a message into w.out. The error explains why that failed.
func (r *Route) prepare(w *work) (action, error) {
	var ok bool
	if w.captures, ok = r.cfg.Route.From.Topic.Match(w.d.Topic); !ok {
		return unmatched, nil
	}
	if w.d.Oversized > 0 {
		return oversized, fmt.Errorf("the message has %d bytes, more than %d", w.d.Oversized, session.MaxMessageBytes)
	}
	var out session.Message
	act, err := r.rules.apply(&w.d.Message, w.captures, &out)
	if act == send {
		w.out = &session.Outgoing{
			Message: out, Retries: &r.retry, NoDeadLetter: r.discards && !w.d.Resent, Withdrawn: &w.tenure.withdrawn, Fenced: w.tenure.fenced,
			Done: func(err error) { r.answered(w, err) },
		}
	}
	return act, err
}

// Preview returns what the route would send for m, and whether it would send anything. It has no
// effect on the route.
func (r *Route) Preview(m *session.Message) (session.Message, bool) { return r.rules.preview(m) }

// PreviewOf returns the Preview method of a route that does not run. cfg needs only Document, Route,
// Origin and Loops.
func PreviewOf(cfg Config) func(*session.Message) (session.Message, bool) {
	return newRules(cfg.Document, cfg.Route, &cfg).preview
}

func (r *rules) preview(m *session.Message) (session.Message, bool) {
	act, out, _ := r.evaluate(m)
	return out, act == send
}

// evaluate returns what the rules would do with m. Nil rules match nothing.
func (r *rules) evaluate(m *session.Message) (act action, out session.Message, err error) {
	if r == nil {
		return unmatched, out, nil
	}
	captures, ok := r.route.From.Topic.Match(m.Topic)
	if !ok {
		return unmatched, out, nil
	}
	act, err = r.apply(m, captures, &out)
	return act, out, err
}

// apply filters d and transforms it into out, which is valid only if the action is send.
func (r *rules) apply(d *session.Message, captures [][]string, out *session.Message) (action, error) {
	route := &r.route
	in := loop.FingerprintOf(d.Topic, d.Payload)
	if !r.forgets && r.path.Check(d.Properties, in) != loop.Forward {
		return looped, nil
	}
	m := expression.Message{Topic: d.Topic, Captures: captures, Separator: r.style.from.Separator, Payload: d.Payload, QoS: d.QoS, Retain: d.Retain}
	if route.Filter != nil || route.Transform.Payload != nil {
		m.Properties = propertyMap(d.Properties)
	}
	if route.Filter != nil {
		if takes, err := route.Filter.Takes(&m); err != nil {
			return fail, err
		} else if !takes {
			return drop, nil
		}
	}
	*out = *d
	if p := route.Transform.Payload; p != nil {
		payload, err := p.Make(&m)
		if err != nil {
			return refuse, err
		}
		out.Payload, out.Text = payload, false
	}
	var err error
	name, levels := d.Topic, captures
	if route.To.Escape {
		name, levels = escapeForNATS(name, levels)
	}
	if out.Topic, err = route.To.Topic.Topic(r.style.from, r.style.to, name, levels); err != nil {
		return refuse, err
	}
	out.QoS = route.To.QoS
	switch route.To.Retain {
	case document.RetainSet:
		out.Retain = true
	case document.RetainClear:
		out.Retain = false
	}
	if d.Stale {
		out.Retain = false
	}
	out.ID = r.key(in, out)
	out.Properties = append(r.properties(d, captures), r.path.Mark(in, out))
	return send, nil
}

// properties applies the route's property transform. The result has room for one more.
func (r *rules) properties(d *session.Message, captures [][]string) []session.Property {
	t := &r.route.Transform
	out := make([]session.Property, 0, len(d.Properties)+len(t.Set)+1)
	for _, p := range d.Properties {
		if r.forgets && loop.IsMark(p) {
			continue
		}
		if slices.Contains(t.Remove, p.Name) || slices.ContainsFunc(t.Set, func(s document.Property) bool { return s.Name == p.Name }) {
			continue
		}
		out = append(out, p)
	}
	for _, s := range t.Set {
		out = append(out, session.Property{Name: s.Name, Value: s.Value.Text(r.style.from, d.Topic, captures)})
	}
	return out
}

func propertyMap(all []session.Property) map[string]string {
	m := make(map[string]string, len(all))
	for _, p := range all {
		if !loop.IsMark(p) {
			m[p.Name] = p.Value
		}
	}
	return m
}
