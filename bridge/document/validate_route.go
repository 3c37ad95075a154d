package document

import (
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/bridge/expression"
	"github.com/guardyn-edge/guardyn/bridge/topic"
)

func (v *validator) route(p place, w wireRoute, d *Document) Route {
	r := Route{
		ID: value(w.ID, ""), InFlight: value(w.InFlight, DefaultInFlight), HealthMargin: int(value(w.HealthMargin, DefaultHealthMargin)),
	}
	if r.InFlight < 1 || r.InFlight > MaxInFlight {
		p.member("in_flight").problem("%d is not between 1 and %d", r.InFlight, MaxInFlight)
	}
	if w.Filter != nil {
		var err error
		if r.Filter, err = expression.ParseFilter(*w.Filter); err != nil {
			p.member("filter").problem("%s", oneLine(err))
		}
	}
	if w.From == nil {
		p.member("from").lacks("required: set the session and topic that messages come from")
	}
	if w.To == nil {
		p.member("to").lacks("required: set the session and topic that messages go to")
	}
	from, ok := v.from(p.member("from"), value(w.From, wireFrom{}), &r, d)
	if !ok || w.To == nil {
		return r // the remaining checks need both ends
	}
	to, ok := v.to(p.member("to"), *w.To, &r, d)
	v.transform(p.member("transform"), value(w.Transform, wireTransform{}), &r, to)
	v.deadLetter(p.member("dead_letter"), w.DeadLetter, &r, d)
	if ok && feeds(r, from, to, r.To.Topic) {
		p.member("to").member("topic").problem("routing loop: the target topic %s matches the route's own filter %s", r.To.Topic, r.From.Topic)
	}
	if l, ok := d.Session(r.DeadLetter.Session); ok && feeds(r, from, l, r.DeadLetter.Topic) {
		p.member("dead_letter").member("topic").problem("routing loop: the dead-letter topic matches the route's own filter %s", r.From.Topic)
	}
	return r
}

// consumers rejects routes from NATS sessions whose IDs differ only in dots and underscores.
// JetStream consumer names cannot contain dots, so such routes would share a consumer.
func (v *validator) consumers(routes place, d *Document) {
	names := map[string]string{}
	for i, r := range d.Routes {
		if s, ok := d.Session(r.From.Session); !ok || s.Kind != NATS || s.Core || r.From.Consumer != "" || r.ID == "" {
			continue
		}
		name := strings.ReplaceAll(r.ID, ".", "_")
		if other, taken := names[name]; taken && other != r.ID {
			routes.item(i, &r.ID).member("id").problem("routes %q and %q would share one NATS consumer: their "+
				"ids must differ in more than '.' and '_'", other, r.ID)
			continue
		}
		names[name] = r.ID
	}
}

// feeds reports whether r could receive its own output.
func feeds(r Route, from, to Session, t topic.Template) bool {
	return from.Endpoint() != "" && from.Endpoint() == to.Endpoint() && !t.IsZero() && t.Feeds(r.From.Topic, r.From.Topic)
}

// sessionOf looks up the session with the given ID and records a problem if it does not exist.
func (v *validator) sessionOf(p place, id *string, d *Document) (Session, bool) {
	if id == nil {
		p.lacks("required: set the id of a session")
		return Session{}, false
	}
	s, ok := d.Session(*id)
	if !ok {
		p.problem("there is no session %.80q", *id)
	}
	return s, ok && s.Kind != ""
}

func qos(p place, q *int, s Session) int {
	n := value(q, DefaultQoS)
	switch {
	case s.Kind != MQTT && q != nil:
		p.problem("only valid for mqtt sessions, but %s is of kind %s", s.ID, s.Kind)
	case n < 0 || n > 2:
		p.problem("%d is not 0, 1 or 2", n)
	}
	return n
}

func (v *validator) from(p place, w wireFrom, r *Route, d *Document) (Session, bool) {
	s, known := v.sessionOf(p.member("session"), w.Session, d)
	if w.Topic == nil {
		p.member("topic").lacks("required: set the topic filter to subscribe to")
	}
	if !known {
		return s, false
	}
	r.From = From{Session: s.ID, Share: value(w.Share, ""), Stream: value(w.Stream, ""), QoS: qos(p.member("qos"), w.QoS, s)}
	if s.Kind == HTTP && s.Listen == "" {
		p.member("session").problem("session %s cannot be a route's source because it only sends to a URL; "+
			"use an http session that sets \"listen\"", s.ID)
	}
	share := p.member("share")
	switch {
	case w.Share != nil && s.Core:
		natsName(share, w.Share)
	case w.Share != nil && s.Kind == NATS:
		share.problem("a queue group needs mode: core on session %s; members already share a JetStream consumer", s.ID)
	case w.Share != nil && s.Kind != MQTT:
		share.problem("only valid for mqtt sessions, but %s is of kind %s", s.ID, s.Kind)
	case w.Share != nil && (*w.Share == "" || len(*w.Share) > MaxTextBytes || strings.ContainsAny(*w.Share, "/+#\x00")):
		share.problem("%.80q is not a valid group name: use at least one character and none of / + #", *w.Share)
	case w.Share == nil && s.Kind == MQTT && d.Bridge.Mode == Clustered && !s.Exclusive:
		share.lacks("every member would receive every message: set exclusive: true on session %s, "+
			"or set \"share\" to a shared subscription group", s.ID)
	}
	if w.Stream != nil && (s.Kind != NATS || *w.Stream == "" || strings.ContainsAny(*w.Stream, " .*>/\\\t\r\n")) {
		p.member("stream").problem("invalid stream %.80q: this field requires a nats session and a valid "+
			"JetStream stream name", *w.Stream)
	}
	v.jetStreamSource(p, w, &r.From, s)
	if w.Topic == nil {
		return s, false
	}
	var err error
	if r.From.Topic, err = topic.ParseFilter(s.Kind.Style(), *w.Topic); err != nil {
		p.member("topic").problem("%.80q: %v", *w.Topic, err)
		return s, false
	}
	return s, true
}

func (v *validator) to(p place, w wireTo, r *Route, d *Document) (Session, bool) {
	s, known := v.sessionOf(p.member("session"), w.Session, d)
	if !known {
		return s, false
	}
	r.To = To{Session: s.ID, QoS: qos(p.member("qos"), w.QoS, s), Retain: choice(p.member("retain"), w.Retain, RetainKeep, RetainSet, RetainClear)}
	if w.Retain != nil && s.Kind != MQTT {
		p.member("retain").problem("only valid for mqtt sessions, but %s is of kind %s", s.ID, s.Kind)
	}
	if r.To.Escape = value(w.Escape, false); w.Escape != nil && (s.Kind != NATS || r.From.Topic.Style() == topic.NATS) {
		p.member("escape").problem("only valid for routes from an mqtt or http session to a nats session")
	}
	var ok bool
	r.To.Topic, ok = v.template(p.member("topic"), w.Topic, r, s)
	return s, ok
}

// template parses a destination topic. For HTTP sessions it defaults to the message's own topic.
func (v *validator) template(p place, text *string, r *Route, to Session) (topic.Template, bool) {
	if text == nil && to.Kind == HTTP {
		text = ptr("{topic}")
	}
	if text == nil {
		p.lacks("required: set the topic that messages go to")
		return topic.Template{}, false
	}
	t, err := topic.ParseTemplate(*text, r.From.Topic.Captures())
	if err == nil {
		err = t.Check(to.Kind.Style())
	}
	if err != nil {
		p.problem("%.80q: %v", *text, err)
	}
	return t, err == nil
}

func (v *validator) transform(p place, w wireTransform, r *Route, to Session) {
	if w.Payload != nil {
		var err error
		if r.Transform.Payload, err = expression.ParsePayload(*w.Payload); err != nil {
			p.member("payload").problem("%s", oneLine(err))
		}
	}
	if w.Properties == nil {
		return
	}
	set, remove := p.member("properties").member("set"), p.member("properties").member("remove")
	for at, n := range map[place]int{set: len(w.Properties.Set), remove: len(w.Properties.Remove)} {
		if n > MaxProperties {
			at.problem("%d properties exceed the limit of %d", n, MaxProperties)
		}
	}
	if len(w.Properties.Set) > 0 && to.Protocol == MQTT311 {
		set.problem("session %s uses MQTT 3.1.1, which has no properties", to.ID)
	}
	for _, name := range slices.Sorted(maps.Keys(w.Properties.Set)) {
		at := set.member(name)
		property(at, name, to)
		t, err := topic.ParseTemplate(w.Properties.Set[name], r.From.Topic.Captures())
		if err != nil {
			at.problem("%v", err)
		}
		r.Transform.Set = append(r.Transform.Set, Property{name, t})
	}
	for i, name := range w.Properties.Remove {
		if name != OriginProperty {
			property(remove.item(i, &name), name, Session{})
		}
	}
	r.Transform.Remove = slices.Compact(slices.Sorted(slices.Values(w.Properties.Remove)))
}

// property validates a property name for messages sent to the given session.
func property(p place, name string, to Session) {
	switch {
	case name == "" || len(name) > MaxTextBytes || strings.ContainsFunc(name, func(r rune) bool { return r < ' ' || r == 0x7f }):
		p.problem("%.80q is not a valid property name", name)
	case strings.EqualFold(name, OriginProperty):
		p.problem("%s is reserved for loop detection; routes cannot set it, and can remove it only in this spelling", OriginProperty)
	case (to.Kind == HTTP || to.Kind == NATS) && strings.ContainsFunc(name, func(r rune) bool { return !token(r) }):
		p.problem("%.80q is not a valid header name, and session %s sends properties as headers (RFC 9110 §5.6.2)", name, to.ID)
	}
}

func token(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune("!#$%&'*+-.^_`|~", r)
}

func (v *validator) deadLetter(p place, w *wireDeadLetter, r *Route, d *Document) {
	if w == nil {
		return
	}
	r.DeadLetter.File = string(value(w.File, ""))
	switch {
	case v.missing(p.member("file").at), v.missing(p.member("session").at): // already reported
	case (w.File == nil) == (w.Session == nil):
		p.lacks("a dead-letter destination needs either \"session\" and \"topic\", or \"file\"")
	case w.File != nil && w.Topic != nil:
		p.member("topic").problem("cannot be combined with file")
	}
	if w.Session == nil {
		return
	}
	if s, ok := v.sessionOf(p.member("session"), w.Session, d); ok {
		r.DeadLetter.Session = s.ID
		r.DeadLetter.Topic, _ = v.template(p.member("topic"), w.Topic, r, s)
	}
}

// oneLine formats joined errors as one problem.
func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }
