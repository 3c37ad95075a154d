package delivery

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

// betweenStreams returns a ledger that sends to in.x and watches out.x, and the source stream.
func betweenStreams(t *testing.T, s *natsServer) (*ledger, jetstream.Stream) {
	js := dialNATS(t, s.addr)
	l := newLedger(t)
	l.fromStream(js, "in.x")
	l.watchStream(createStream(t, js, "out", 1), "out.x")
	return l, createStream(t, js, "in", 1)
}

func TestStartPosition(t *testing.T) {
	for start, skipped := range map[string]int{"all": 0, "2": 1, "time": 2, "last": 3, "last_per_subject": 3, "new": 4} {
		t.Run(start, func(t *testing.T) {
			t.Parallel()
			s := startNATS(t, "jetstream {}")
			l, in := betweenStreams(t, s)
			l.send(4)
			if start == "time" {
				third, err := in.GetMsg(t.Context(), 3)
				check(t, err)
				start = third.Time.Format(time.RFC3339Nano)
			}
			l.forward(natsAt(s.addr), natsAt(s.addr), fmt.Sprintf("topic: in.x, start: %q", start), "topic: out.x").connect()
			l.send(2)
			l.sent = l.sent[skipped:]
			l.balance(outcome{})
			l.checkOrder()
		})
	}
}

func TestOperatorSettingsSurvive(t *testing.T) {
	s := startNATS(t, "jetstream {}")
	l, in := betweenStreams(t, s)
	l.forward(natsAt(s.addr), natsAt(s.addr), "topic: in.x, start: new", "topic: out.x").connect()
	l.stop()
	config := (<-in.ListConsumers(t.Context()).Info()).Config
	config.MaxDeliver, config.AckWait, config.MaxRequestBatch, config.MaxRequestExpires = 7, time.Minute, 2, time.Second
	consumer, err := in.UpdateConsumer(t.Context(), config)
	check(t, err)
	l.send(10)
	l.forward(natsAt(s.addr), natsAt(s.addr), "topic: in.x", "topic: out.x", "in_flight: 9").balance(outcome{})
	info, err := consumer.Info(t.Context())
	check(t, err)
	if c := info.Config; c.MaxDeliver != 7 || c.AckWait != time.Minute || c.MaxRequestBatch != 2 || c.MaxAckPending != 9 {
		t.Errorf("the consumer is now %+v", c)
	}
}

func TestExistingConsumer(t *testing.T) {
	s := startNATS(t, "jetstream {}")
	target := testmosquitto.NewProxy(t, s.addr)
	target.Refuse(true)
	l, in := betweenStreams(t, s)
	bind := func(name string) *ledger {
		return l.forward(natsAt(s.addr), natsAt(target.Addr), "topic: in.x, consumer: "+name, "topic: out.x", "in_flight: 4")
	}
	l.send(30)
	for reason, config := range map[string]jetstream.ConsumerConfig{
		"ack_policy explicit": {Durable: "cumulative", AckPolicy: jetstream.AckAllPolicy},
		"headers_only":        {Durable: "headers", HeadersOnly: true},
	} {
		_, err := in.CreateConsumer(t.Context(), config)
		check(t, err)
		bind(config.Durable).reports(reason)
	}
	bind("shop").reports("does not exist")
	consumer, err := in.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "shop", MaxAckPending: -1})
	check(t, err)
	until(t, "the window is full", func() bool { return l.route().InFlight == 4 })
	info, err := consumer.Info(t.Context())
	check(t, err)
	if info.NumAckPending != 4 || info.Config.MaxAckPending != -1 || info.Config.FilterSubject != "" {
		t.Errorf("the consumer is now %+v", info)
	}
	target.Refuse(false)
	l.balance(outcome{})
	l.checkOrder()
}

// With an ack wait of an hour, only the bridge's request can bring back the lost messages.
func TestLostDeliveriesAreRequestedAgain(t *testing.T) {
	reset := func(p *testmosquitto.Proxy) { p.Reset() }
	for _, tt := range []struct {
		mode      string
		interrupt func(*testmosquitto.Proxy)
	}{
		{"standalone", reset},
		{"clustered", reset},
		{"clustered", (*testmosquitto.Proxy).Abandon}, // the server still has the old pull request
	} {
		s := startNATS(t, "jetstream {}")
		source := testmosquitto.NewProxy(t, s.addr)
		l, in := betweenStreams(t, s)
		consumer, err := in.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "c", AckWait: time.Hour, MaxAckPending: 5})
		check(t, err)
		l.apply(`bridge: {deployment_mode: %s}
sessions: [{id: a, %s}, {id: b, %s}]
routes: [{id: r, from: {session: a, topic: in.x, consumer: c}, to: {session: b, topic: out.x}}]`, tt.mode, natsAt(source.Addr), natsAt(s.addr))
		pending := func(n int) {
			until(t, fmt.Sprint(n, " messages are pending"), func() bool {
				info, err := consumer.Info(t.Context())
				return err == nil && info.NumAckPending == n
			})
		}
		l.send(1 + 2 + 4 + 8 + 1) // until a pull request is larger than the window
		l.balance(outcome{})
		pending(0)
		source.Pause(func() {
			l.send(10)
			pending(5)
			tt.interrupt(source)
		})
		l.balance(outcome{})
		l.checkOrder()
	}
}

// The bridge logs in to a leaf node, and the streams are in the hub's domain.
func TestLeafNodeWithNKey(t *testing.T) {
	key, err := nkeys.CreateUser()
	check(t, err)
	public, _ := key.PublicKey()
	seed, _ := key.Seed()
	uplink := testmosquitto.FreeAddr(t)
	hub := startNATS(t, fmt.Sprintf("jetstream {domain: hub}\nleafnodes {listen: %q}", uplink))
	leaf := startNATS(t, fmt.Sprintf(`leafnodes {remotes: [{url: "nats://%s"}]}
authorization {users: [{nkey: %s, permissions: {subscribe: "replies.bridge.>"}}]}`, uplink, public))
	l, _ := betweenStreams(t, hub)
	at := natsAt(leaf.addr) + `, credentials: "file:user.nk", inbox_prefix: replies.bridge`
	// A target without the domain cannot look up the stream, but can still publish to it.
	for file, target := range map[string]string{
		"%s\n": at + ", domain: hub",
		"-----BEGIN USER NKEY SEED-----\r\n%s\r\n------END USER NKEY SEED------\r\n": at,
	} {
		check(t, os.WriteFile(filepath.Join(l.dir, "user.nk"), fmt.Appendf(nil, file, seed), 0o600))
		l.forward(at+", domain: hub", target, "topic: in.x", "topic: out.x").connect()
		l.send(5)
		l.balance(outcome{})
	}
}

func TestPlainSubscriberGetsNoRepeats(t *testing.T) {
	for name, config := range map[string]string{"no JetStream": "", "no stream": "jetstream {}"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := testmosquitto.StartInProcess(t), startNATS(t, config)
			l := newLedger(t)
			l.fromMQTT(a.Addr, "in")
			l.watchSubject(dialNATS(t, b.addr).Conn(), "out")
			l.forward(mqttAt(a.Addr), natsAt(b.addr), "topic: in", "topic: out", deadLetters).connect()
			l.send(20)
			l.balance(outcome{deadLetters: 20})
			if got := l.arrivals(); len(got) > 1 || !strings.Contains(l.route().LastError, "mode: core") {
				t.Errorf("the subscriber received %v, want only the probe", got)
			}
		})
	}
}

func TestSubjectTooLongForTheServer(t *testing.T) {
	a, b := testmosquitto.StartInProcess(t), startNATS(t, "jetstream {}\nmax_control_line: 512")
	l, _ := betweenStreams(t, b)
	l.forward(mqttAt(a.Addr), natsAt(b.addr), "topic: in/+", `topic: "out.{1}"`, deadLetters).connect()
	for _, level := range []string{strings.Repeat("x", 600), "x"} {
		l.fromMQTT(a.Addr, "in/"+level)
		l.send(2)
	}
	l.balance(outcome{deadLetters: 2})
}
