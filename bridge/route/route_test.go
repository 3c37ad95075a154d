package route_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/route"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// end is a session of which a test says what comes and what is confirmed.
type end struct {
	ordered bool
	mu      sync.Mutex
	sink    session.Sink
	sent    []*session.Outgoing
}

func (*end) Run(context.Context)          {}
func (*end) Close()                       {}
func (*end) Status() bridge.SessionStatus { return bridge.SessionStatus{} }
func (e *end) Ordered() bool              { return e.ordered }

func (e *end) Subscribe(_ string, _ session.Subscription, sink session.Sink) { e.sink = sink }
func (e *end) Unsubscribe(context.Context, string)                           { e.sink = nil }

func (e *end) Send(o *session.Outgoing) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.sent = append(e.sent, o)
}

func (e *end) payloads() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	var all []string
	for _, o := range e.sent {
		all = append(all, string(o.Payload))
	}
	return all
}

// bench is a route between two ends, and what was settled at its source, in order.
type bench struct {
	*route.Route
	from, to *end
	settled  []string
}

func newBench(t *testing.T, ordered bool, text string, options ...func(*route.Config)) *bench {
	t.Helper()
	d, err := document.Parse([]byte("sessions:\n  - {id: a, kind: mqtt, url: \"mqtt://a\"}\n  - {id: b, kind: mqtt, url: \"mqtt://b\"}\nroutes:\n  - " + text + "\n"))
	if err != nil {
		t.Fatal(err)
	}
	b := &bench{from: &end{}, to: &end{ordered: ordered}}
	cfg := route.Config{Document: d, Route: d.Routes[0], Source: b.from, Target: b.to, Origin: "me", Log: slog.New(slog.DiscardHandler), Now: time.Now}
	for _, set := range options {
		set(&cfg)
	}
	b.Route = route.New(cfg)
	var prior func() []*session.Delivery
	if cfg.Previous != nil {
		prior = cfg.Previous.Stop
	}
	b.Start(prior)
	return b
}

func (b *bench) take(qos int, topic, payload string, properties ...session.Property) {
	m := session.Message{Topic: topic, Payload: []byte(payload), QoS: qos, Properties: properties}
	b.from.sink(session.NewDelivery(m, func() { b.settled = append(b.settled, payload) }))
}

const plain = `{id: r, from: {session: a, topic: "#"}, to: {session: b, topic: "{topic}"}, in_flight: 3}`

// TestInFlight: no more than in_flight go out, each is settled when it is confirmed, and then the next goes.
func TestInFlight(t *testing.T) {
	b := newBench(t, true, plain)
	for i := range 6 {
		b.take(1, "x", fmt.Sprint(i))
	}
	if got := b.to.payloads(); !slices.Equal(got, []string{"0", "1", "2"}) || len(b.settled) > 0 {
		t.Fatalf("out went %v, settled are %v", got, b.settled)
	}
	b.to.sent[1].Done(nil)
	b.to.sent[0].Done(nil)
	if got := b.to.payloads(); !slices.Equal(got, []string{"0", "1", "2", "3", "4"}) || !slices.Equal(b.settled, []string{"1", "0"}) {
		t.Errorf("out went %v, settled are %v", got, b.settled)
	}
	b.Pause()
	b.to.sent[2].Done(nil)
	if got := b.to.payloads(); len(got) != 5 {
		t.Errorf("intake is stopped, and out went %v", got)
	}
	if err := b.Wait(canceled(t)); err == nil || !strings.Contains(err.Error(), "2 messages") {
		t.Errorf("the wait says %v", err)
	}
	var left []string
	for _, d := range b.Stop() {
		left = append(left, string(d.Payload))
	}
	if !slices.Equal(left, []string{"3", "4", "5"}) {
		t.Errorf("left are %v", left)
	}
	b.to.sent[3].Done(nil)
	if !slices.Equal(b.settled, []string{"1", "0", "2", "3"}) {
		t.Errorf("what is confirmed late is settled: %v", b.settled)
	}
}

func canceled(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return ctx
}

// TestLanes: a target that keeps no order gets the messages of a topic one by one, those of several side by side.
func TestLanes(t *testing.T) {
	b := newBench(t, false, strings.Replace(plain, "in_flight: 3", "in_flight: 10", 1))
	for _, m := range []string{"x1", "x2", "y1", "x3", "y2"} {
		b.take(1, m[:1], m)
	}
	if got := b.to.payloads(); !slices.Equal(got, []string{"x1", "y1"}) {
		t.Fatalf("out went %v", got)
	}
	b.to.sent[0].Done(nil)
	b.to.sent[1].Done(&session.Refusal{Reason: "no"})
	b.to.sent[2].Done(nil)
	if got := b.to.payloads(); !slices.Equal(got, []string{"x1", "y1", "x2", "y2", "x3"}) {
		t.Errorf("out went %v", got)
	}
	if s := b.Route.Status(); s.Refused != 1 || s.Delivered != 2 || s.InFlight != 2 || s.Converged {
		t.Errorf("the status is %+v", s)
	}
}

func TestQoS0QueueIsBoundedByBytes(t *testing.T) {
	clock := time.Now()
	b := newBench(t, true, plain, func(c *route.Config) { c.Now = func() time.Time { return clock } })
	large := strings.Repeat("x", 1<<20)
	for range 2 { // the second round finds the queue empty again
		before := len(b.to.sent)
		for range 40 {
			b.take(0, "x", large)
		}
		b.take(1, "x", large) // its source bounds it
		for i := before; i < len(b.to.sent); i++ {
			b.to.sent[i].Done(nil)
		}
	}
	const accepted = 3 + 31 // in flight, and within 32 MiB
	if s := b.Route.Status(); s.Overflowed != 2*(40-accepted) || s.Taken != s.Overflowed+s.Delivered || s.Converged || !strings.Contains(s.Detail, "QoS 0") {
		t.Errorf("the status is %+v", s)
	}
	if clock = clock.Add(15 * time.Minute); !b.Route.Status().Converged {
		t.Errorf("the status is still %+v", b.Route.Status())
	}
}

func TestQoS0QueueStaysWithinItsShare(t *testing.T) {
	b := newBench(t, true, plain, func(c *route.Config) { c.QueueBytes = func() int { return 1000 } })
	for range 10 {
		b.take(0, "x", strings.Repeat("x", 2000))
	}
	if s := b.Route.Status(); s.InFlight != 3 || s.Waiting != 1 || s.Overflowed != 6 {
		t.Errorf("the status is %+v", s)
	}
}

// RabbitMQ delivers spBv1.0/x as spBv1/0/x.
func TestMessageOutsideTheFilterIsNotFiltered(t *testing.T) {
	b := newBench(t, true, strings.Replace(plain, `"#"`, `"spBv1.0/#"`, 1))
	b.take(1, "spBv1/0/x", "stray")
	if s := b.Route.Status(); s.Unmatched != 1 || s.Filtered != 0 || s.Converged || len(b.settled) != 1 {
		t.Errorf("the status is %+v", s)
	}
}

func TestStaleMessageIsNotRetained(t *testing.T) {
	for _, to := range []string{`topic: "{topic}"`, `topic: "{topic}", retain: set`} {
		b := newBench(t, true, strings.Replace(plain, `topic: "{topic}"`, to, 1))
		b.from.sink(session.NewDelivery(session.Message{Topic: "door", QoS: 1, Retain: true}, func() {}))
		b.from.sink(session.NewDelivery(session.Message{Topic: "door", QoS: 1, Retain: true, Stale: true}, func() {}))
		if sent := b.to.sent; len(sent) != 2 || !sent[0].Retain || sent[1].Retain {
			t.Errorf("%s: the target has received %+v", to, sent)
		}
	}
}

// confirming is a session that confirms every message at once.
type confirming struct{ *end }

func (confirming) Send(o *session.Outgoing) { o.Done(nil) }

// TestHealth: a route is converged unless the share of what is refused rises by more than its margin since the last swap.
func TestHealth(t *testing.T) {
	b := newBench(t, true, strings.Replace(plain, "in_flight: 3", "in_flight: 1, health_margin: 10%, dead_letter: {session: b, topic: dead}", 1),
		func(c *route.Config) { c.Dead = confirming{&end{}} })
	n := 0
	send := func(refuse ...bool) {
		for _, r := range refuse {
			b.take(1, "x", "")
			var err error
			if r {
				err = &session.Refusal{Reason: "no"}
			}
			b.to.sent[n].Done(err)
			n++
		}
	}
	send(true, false)
	if b.Route.Status().Converged {
		t.Error("half is refused, and nothing was before")
	}
	b.Mark()
	send(false, true, false, true)
	if s := b.Route.Status(); !s.Converged {
		t.Errorf("as much is refused as before: %+v", s)
	}
	send(true, true)
	if b.Route.Status().Converged {
		t.Error("two thirds are refused, half before")
	}
	b.Mark()
	if s := b.Route.Status(); !s.Converged {
		t.Errorf("nothing came since: %+v", s)
	}
}

func TestLoopDetection(t *testing.T) {
	const back = `{id: back, from: {session: b, topic: "#"}, to: {session: a, topic: "{topic}"}`
	routes := map[string]string{
		"there": plain, "back": back + "}", "forgetful": back + ", transform: {properties: {remove: [gdn-origin]}}}",
		"convert": `{id: convert, from: {session: b, topic: x/y}, transform: {payload: 'text + "!"'}, to: {session: b, topic: z}}`,
	}
	// A step is a route, or what another program changes while it copies the properties.
	for steps, looped := range map[string]bool{
		"there there":                                         true,
		"there back":                                          true,
		"there topic=x.y back":                                true, // as a broker may spell it
		"there convert back":                                  true,
		"there topic=z topic=x/y there":                       true,
		"there convert topic=x/y payload=p there":             false,
		"there convert":                                       false,
		"there topic=reply back":                              false,
		"there payload=reply back":                            false,
		"there payload=reply convert back":                    false,
		"there topic=reply back topic=x/y payload=next there": false,
		"there topic=reply back there":                        true,  // the reply's own echo
		"there topic=reply back topic=x/y there":              false, // a repeated request
		"there forgetful":                                     false,
		strings.Repeat("payload+ there ", 17):                 false,
		strings.Repeat("payload+ there ", 18):                 true,
	} {
		m, got := session.Message{Topic: "x/y", Payload: []byte("p")}, false
		for step := range strings.FieldsSeq(steps) {
			switch name, value, _ := strings.Cut(step, "="); name {
			case "topic":
				m.Topic = value
			case "payload":
				m.Payload = []byte(value)
			case "payload+":
				m.Payload = append(m.Payload, '+')
			default:
				b := newBench(t, true, routes[name])
				b.take(1, m.Topic, string(m.Payload), m.Properties...)
				if got = b.Route.Status().Looped > 0; !got {
					m = b.to.sent[0].Message
					m.Properties[len(m.Properties)-1].Name = "Gdn-Origin" // as in HTTP
				}
			}
		}
		if got != looped {
			t.Errorf("%s: looped is %v", steps, got)
		}
	}
}
