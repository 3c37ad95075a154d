package delivery

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"
	mochi "github.com/mochi-mqtt/server/v2"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

// reducedSize is the message size limit of brokers that have one.
const reducedSize = 4000

// broker is a running broker and what the suite may expect of it.
type broker struct {
	addr     string
	protocol string // mqtt5 or mqtt311; empty for NATS
	js       jetstream.JetStream
	out      jetstream.Stream

	small        bool // rejects messages above reducedSize
	listener     bool // is nats-server, which has a limit of 1 MB and resends messages after a timeout
	huge         bool // accepts messages above session.MaxMessageBytes
	downgrades   bool // has neither QoS 2 nor retained messages
	closesOnQoS2 bool // cannot announce that it has no QoS 2
	reorders     bool // redelivers out of order
	retains      bool // sends thousands of retained messages to a wildcard subscription
}

func TestMochi(t *testing.T) {
	t.Parallel()
	runSuite(t, "5.0", broker{addr: testmosquitto.StartInProcess(t).Addr, protocol: mqtt5, huge: true, reorders: true, retains: true})
	runSuite(t, "3.1.1", broker{addr: testmosquitto.StartInProcess(t).Addr, protocol: mqtt311, huge: true, reorders: true})
	reduced := testmosquitto.StartLimited(t, func(c *mochi.Capabilities) {
		c.MaximumQos, c.RetainAvailable, c.SubIDAvailable = 1, 0, 0
		c.MaximumPacketSize, c.ReceiveMaximum, c.MaximumSessionExpiryInterval = reducedSize, 8, 600
	})
	runSuite(t, "reduced", broker{addr: reduced.Addr, protocol: mqtt5, small: true, downgrades: true, reorders: true})
}

func TestNATSMQTTListener(t *testing.T) {
	t.Parallel()
	ackWait := "1s"
	if soak { // the server resends every message that waits longer, as a large backlog does
		ackWait = "30s"
	}
	for name, limits := range map[string]string{"default": "", "reduced": "max_ack_pending: 2"} {
		addr := testmosquitto.FreeAddr(t)
		startNATS(t, fmt.Sprintf("jetstream {}\nmqtt {listen: %q, ack_wait: %s, %s}", addr, ackWait, limits))
		runSuite(t, name, broker{addr: addr, protocol: mqtt311, listener: true, reorders: true})
	}
}

func TestNATSCluster(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]string{
		"default": "jetstream {}",
		"reduced": fmt.Sprintf("max_payload: %d\njetstream {limits {max_request_batch: 3, max_ack_pending: 5}}", reducedSize),
	} {
		// Advertised addresses would let the bridge bypass the suite's proxies.
		addr := startCluster(t, config, false)[0].addr
		js := dialNATS(t, addr)
		createStream(t, js, "in", 3)
		runSuite(t, name, broker{addr: addr, js: js, out: createStream(t, js, "out", 3), small: name == "reduced"})
	}
}

// scenario is one route that reads from and writes to a broker, each through a proxy.
type scenario struct {
	*ledger
	broker
	id             string
	source, target *testmosquitto.Proxy
	a, from        string // the source's fields
}

func runSuite(t *testing.T, name string, b broker) {
	scenarios := map[string]func(*scenario){
		"backlog": backlog, "cuts": cuts, "restart": restart, "large": large, "expiry": expiry, "slow link": slowLink,
	}
	if b.retains || soak {
		scenarios["retained burst"] = retainedBurst
	}
	if b.protocol != "" {
		scenarios["retained QoS 2"] = retainedQoS2
		scenarios["quota"] = quota
	}
	if b.huge {
		scenarios["oversized"] = oversized
	}
	for title, play := range scenarios {
		t.Run(name+"/"+title, func(t *testing.T) {
			t.Parallel()
			s := &scenario{broker: b, id: rand.Text(), source: testmosquitto.NewProxy(t, b.addr), target: testmosquitto.NewProxy(t, b.addr)}
			s.ledger = newLedger(t)
			s.a, s.from = s.session("a", s.source), "topic: "+s.topic("in")
			if b.js != nil {
				s.fromStream(b.js, s.topic("in"))
				s.watchStream(b.out, s.topic("out"))
			} else {
				s.fromMQTT(b.addr, s.topic("in"))
				s.watchMQTT(b.addr, s.topic("out"))
			}
			play(s)
		})
	}
}

func (s *scenario) topic(prefix string) string {
	if s.js != nil {
		return prefix + "." + s.id
	}
	return prefix + "/" + s.id
}

func (s *scenario) session(name string, via *testmosquitto.Proxy) string {
	if s.js != nil {
		return natsAt(via.Addr)
	}
	return fmt.Sprintf("%s, client_id: %s%s, %s", mqttAt(via.Addr), name, s.id, s.protocol)
}

// start runs the route with further fields for its target and for itself.
func (s *scenario) start(to, route string) {
	s.apply("sessions: [{id: a, %s}, {id: b, %s}]\nroutes: [{id: r%s, from: {session: a, %s}, to: {session: b, topic: %s, %s}, %s, %s}]",
		s.a, s.session("b", s.target), s.id, s.from, s.topic("out"), to, deadLetters, route).connect()
}

// withoutTarget runs f while the target is unreachable.
func (s *scenario) withoutTarget(f func()) {
	s.target.Refuse(true)
	s.target.Cut()
	s.reports("not connected")
	f()
	s.target.Refuse(false)
}

func (s *scenario) allDelivered() {
	s.t.Helper()
	s.balance(outcome{})
	if !s.reorders {
		s.checkOrder()
	}
}

func backlog(s *scenario) {
	s.start("", "")
	s.withoutTarget(func() { s.send(100) })
	s.balance(outcome{})
	s.checkOrder()
}

func cuts(s *scenario) {
	s.start("", "")
	for i, proxy := range []*testmosquitto.Proxy{s.source, s.target} {
		s.send(10)
		until(s.t, "messages flow", func() bool { return len(s.arrivals()) > 0 })
		proxy.Pause(func() {
			s.send(10)
			proxy.Reset()
		})
		until(s.t, "the session reconnects", func() bool { return s.Status().Sessions[i].Connects > 1 })
		s.send(10)
	}
	s.allDelivered()
}

func restart(s *scenario) {
	s.start("", "")
	s.withoutTarget(func() {
		s.send(10)
		until(s.t, "messages are in flight", func() bool { return s.route().InFlight > 0 })
		s.stop()
		s.send(10)
	})
	s.start("", "")
	s.allDelivered()
}

func large(s *scenario) {
	s.start("", `transform: {payload: 'text + " " + text'}`)
	s.publish(s.next() + strings.Repeat(" ", reducedSize/2))
	s.send(3)
	if s.small {
		s.balance(outcome{deadLetters: 1})
	} else {
		s.allDelivered()
	}
}

func oversized(s *scenario) {
	s.start("", "")
	s.publish(s.next() + strings.Repeat(" ", session.MaxMessageBytes))
	s.send(3)
	s.balance(outcome{deadLetters: 1, oversized: 1})
	if n := s.Status().Sessions[0].Connects; n != 1 {
		s.t.Errorf("the source connected %d times", n)
	}
}

func expiry(s *scenario) {
	source := testmosquitto.StartInProcess(s.t)
	s.a, s.from = mqttAt(source.Addr), "topic: in"
	s.start("", "")
	s.withoutTarget(func() {
		c := testmosquitto.Dial(s.t, source.Addr)
		for _, seconds := range []uint32{1, 3600} {
			c.Send(&paho.Publish{Topic: "in", QoS: 1, Payload: []byte(s.next()), Properties: &paho.PublishProperties{MessageExpiry: &seconds}})
		}
		until(s.t, "both messages are taken", func() bool { return s.route().Taken == 2 })
		taken := time.Now()
		until(s.t, "the first has expired", func() bool { return time.Since(taken) > time.Second })
	})
	s.balance(outcome{expired: 1})
}

func retainedQoS2(s *scenario) {
	if s.closesOnQoS2 {
		s.forward(s.a, s.session("b", s.target), s.from, "topic: out, qos: 2").reports("set to.qos: 1")
		return
	}
	s.start("qos: 2, retain: set", "")
	s.send(20)
	s.allDelivered()
	if r := s.route(); (r.Downgraded == r.Delivered) != s.downgrades {
		s.t.Errorf("%d of %d messages count as downgraded", r.Downgraded, r.Delivered)
	}
}
