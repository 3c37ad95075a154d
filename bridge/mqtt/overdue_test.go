package mqtt

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/bridge/topic"
)

// pass runs a healthy network for d.
func (m *model) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); <-time.After(20 * time.Millisecond) {
		m.tick()
		for m.serve() || m.read() {
		}
	}
}

// discardOne loses the next packet of a kind.
func (m *model) discardOne(kind byte) {
	m.discard = func(k byte) bool {
		if k == kind {
			m.discard = nil
		}
		return k == kind
	}
}

func TestUnansweredRequestIsResent(t *testing.T) {
	for name, lost := range map[string]struct {
		kind byte
		qos  int
	}{"PUBLISH": {publish, 1}, "PUBLISH at QoS 2": {publish, 2}, "PUBREL": {pubrel, 2}} {
		withModel(t, name, func(t *testing.T, m *model) {
			m.settle()
			m.discardOne(lost.kind)
			m.send("lost", lost.qos, session.Outgoing{})
			for i := range 30 { // responses to later messages are no excuse
				m.send(fmt.Sprint(i), 1, session.Outgoing{})
				m.pass(time.Second)
			}
			if err, done := m.results["lost"]; !done || err != nil || len(firstArrivals(m.forwarded)) != 31 {
				t.Errorf("forwarded %v with results %v", m.forwarded, m.results)
			}
		})
	}
	withModel(t, "SUBSCRIBE", func(t *testing.T, m *model) {
		m.discardOne(packets.SUBSCRIBE)
		m.listen("in", "")
		m.pass(30 * time.Second)
		if s := m.session.Status(); !s.Converged {
			t.Errorf("status is %+v", s)
		}
	})
	withModel(t, "UNSUBSCRIBE", func(t *testing.T, m *model) {
		m.listen("in", "")
		m.settle()
		m.discardOne(packets.UNSUBSCRIBE)
		go m.session.Unsubscribe(t.Context(), "in")
		if m.pass(time.Minute); m.unsubscribes != 1 {
			t.Errorf("the broker received %d UNSUBSCRIBE packets", m.unsubscribes)
		}
	})
	withModel(t, "every packet, without keep-alive", func(t *testing.T, m *model) {
		m.settle()
		dead := m.conn
		m.discard = func(byte) bool { return m.conn == dead }
		m.send("lost", 1, session.Outgoing{})
		if m.pass(time.Minute); len(m.forwarded) != 1 {
			t.Errorf("forwarded %v", m.forwarded)
		}
	})
}

func TestResentMessageDoesNotReplaceNewerRetainedOne(t *testing.T) {
	withModel(t, "QoS 1", func(t *testing.T, m *model) {
		m.settle()
		var retained string
		m.intercept = func(p packet) bool {
			if p.msg.Retain {
				retained = string(p.msg.Payload)
			}
			return false
		}
		m.discardOne(publish)
		m.send("t-old", 1, session.Outgoing{Message: session.Message{Retain: true}})
		m.send("t-new", 1, session.Outgoing{Message: session.Message{Retain: true}})
		if m.pass(30 * time.Second); len(m.forwarded) != 2 || retained != "t-new" {
			t.Errorf("forwarded %v, retained %s", m.forwarded, retained)
		}
	})
}

func TestSlowLinkIsNotInterrupted(t *testing.T) {
	withModel(t, "upload", func(t *testing.T, m *model) {
		m.settle()
		m.send(strings.Repeat("x", 3<<20), 1, session.Outgoing{})
		<-time.After(5 * time.Minute)
		if m.settle(); len(m.forwarded) != 1 || m.session.Status().Connects != 1 {
			t.Errorf("%d copies; status is %+v", len(m.forwarded), m.session.Status())
		}
	})
	withModel(t, "broker with a backlog", func(t *testing.T, m *model) {
		m.settle()
		var backlog []packet
		m.intercept = func(p packet) bool { backlog = append(backlog, p); return true }
		for i := range 3 {
			m.send(fmt.Sprint(i), 1, session.Outgoing{})
		}
		for i := range 3 {
			m.pass(8 * time.Second)
			m.publish(backlog[i])
		}
		if m.settle(); len(m.results) != 3 || m.session.Status().Connects != 1 {
			t.Errorf("results are %v; status is %+v", m.results, m.session.Status())
		}
	})
}

func TestPublishRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t, document.MQTT5, false)
		m.doc.PublishRate, m.window = 5, 10
		m.run(m.newSession())
		m.settle()
		var arrivals []time.Time
		m.intercept = func(packet) bool { arrivals = append(arrivals, time.Now()); return false }
		for i := range 40 {
			m.send(fmt.Sprint(i), i%2, session.Outgoing{})
		}
		if m.pass(9 * time.Second); len(arrivals) != 40 {
			t.Fatalf("%d messages arrived", len(arrivals))
		}
		for i, at := range arrivals[5:] {
			if d := at.Sub(arrivals[i]); d < time.Second {
				t.Fatalf("six messages arrived within %s", d)
			}
		}
	})
}

func TestSubscriptionRespectsMaximumQoS(t *testing.T) {
	for _, maximum := range []byte{0, 1} {
		withModel(t, fmt.Sprint(maximum), func(t *testing.T, m *model) {
			m.announce = []byte{packets.PropMaximumQOS, maximum}
			var asked []byte
			m.subscribe = func(p *packets.Subscribe) {
				asked = append(asked, p.Subscriptions[0].QoS)
				m.suback(p, maximum)
			}
			filter, _ := topic.ParseFilter(topic.MQTT, "in")
			m.session.Subscribe("r", session.Subscription{Filter: filter, QoS: 2}, (*session.Delivery).Settle)
			m.settle()
			s := m.session.Status()
			if !slices.Equal(asked, []byte{maximum}) || s.Converged != (maximum > 0) || !strings.Contains(s.LastError, "from.qos") {
				t.Errorf("asked for %v; status is %+v", asked, s)
			}
		})
	}
}

func TestSharedClientIDIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t, document.MQTT5, true)
		s := m.newSession()
		s.cfg.Backoff.Max = session.DefaultBackoff.Max
		m.run(s)
		for range 4 {
			m.settle()
			m.reset()
		}
		m.settle()
		if s := m.session.Status(); s.Converged || !strings.Contains(s.Detail, "client_id") {
			t.Errorf("status is %+v", s)
		}
		if m.pass(30 * time.Second); !m.session.Status().Converged {
			t.Errorf("status is %+v", m.session.Status())
		}
	})
}

// Mosquitto can close the connection after it has denied a message.
func TestHangUpAfterARejectionIsNoTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t, document.MQTT5, true)
		m.intercept = func(p packet) bool {
			m.reply(puback<<4, 0, byte(p.id), byACL.reason)
			return true
		}
		s := m.newSession()
		s.cfg.Backoff.Max = session.DefaultBackoff.Max
		m.run(s)
		for range 4 {
			m.send("x", 1, session.Outgoing{})
			m.settle()
			m.reset()
		}
		m.settle()
		if s := m.session.Status(); !s.Converged {
			t.Errorf("status is %+v", s)
		}
	})
}
