package delivery

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/paho"
	"github.com/nats-io/nats.go"

	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

func TestRepliesAreNotLoops(t *testing.T) {
	a, b := testmosquitto.StartInProcess(t), testmosquitto.StartInProcess(t)
	newLedger(t).apply(`sessions: [{id: a, %s}, {id: b, %s}]
routes:
  - {id: commands, from: {session: a, topic: cmd}, to: {session: b, topic: cmd}}
  - {id: replies, from: {session: b, topic: reply}, to: {session: a, topic: reply}}`, mqttAt(a.Addr), mqttAt(b.Addr)).connect()
	client, service := testmosquitto.Dial(t, a.Addr, "reply"), testmosquitto.Dial(t, b.Addr, "cmd")
	properties := &paho.PublishProperties{}
	for i := range 3 { // both sides pass on the properties that they received
		client.Send(&paho.Publish{Topic: "cmd", QoS: 1, Payload: fmt.Append(nil, i), Properties: properties})
		command := service.AwaitCount(i + 1)[i]
		service.Send(&paho.Publish{Topic: "reply", QoS: 1, Payload: command.Payload, Properties: &paho.PublishProperties{User: command.Properties.User}})
		properties = &paho.PublishProperties{User: client.AwaitCount(i + 1)[i].Properties.User}
	}
}

func TestCoreNATSBurst(t *testing.T) {
	s := startNATS(t, "")
	l, _ := betweenSubjects(t, s)
	l.forward(coreAt(s.addr), coreAt(s.addr), "topic: in.x", "topic: out.x").connect()
	l.send(5000)
	l.balance(outcome{})
}

func TestObsoleteSubscription(t *testing.T) {
	testObsoleteSubscription(t, testmosquitto.StartInProcess)
}

func testObsoleteSubscription(t *testing.T, start func(testing.TB) *testmosquitto.Broker) {
	for name, tt := range map[string]struct {
		protocol, share string
		stateless       bool
	}{
		"5.0": {protocol: mqtt5}, "3.1.1": {protocol: mqtt311},
		"without saved state": {protocol: mqtt5, stateless: true},
		"shared":              {protocol: mqtt5, share: ", share: g", stateless: true},
	} {
		t.Run(name, func(t *testing.T) {
			b, l := start(t), newLedger(t)
			l.fromMQTT(b.Addr, "in/temp/x")
			l.watchMQTT(b.Addr, "out")
			source := mqttAt(b.Addr) + ", " + tt.protocol
			l.forward(source, mqttAt(b.Addr), `topic: "in/+/#"`+tt.share, "topic: out").connect()
			l.stop()
			l.send(5) // queued for the old subscription only
			if tt.stateless {
				check(t, os.RemoveAll(filepath.Join(l.dir, "state")))
			}
			l.forward(source, mqttAt(b.Addr), `topic: "in/#"`+tt.share, "topic: out").connect()
			b.Await(t, 0, "Sending UNSUBACK")
			l.send(20)
			l.balance(outcome{})
			l.checkOnce()
		})
	}
}

// The broker has a subscription that the bridge cannot know of, and which matches the dead letters.
func TestUnmatchedMessagesAreDeadLetters(t *testing.T) {
	b, l := testmosquitto.StartInProcess(t), newLedger(t)
	source := mqttAt(b.Addr) + ", " + mqtt311
	l.forward(source, coreAt(startNATS(t, "").addr), `topic: "#"`, "topic: out").connect()
	l.stop()
	check(t, os.RemoveAll(filepath.Join(l.dir, "state")))
	l.forward(source, mqttAt(b.Addr), "topic: in", "topic: out", `dead_letter: {session: b, topic: "dead/{topic}"}`).connect()
	l.fromMQTT(b.Addr, "stray")
	l.watchMQTT(b.Addr, "dead/#")
	l.send(10)
	until(t, "the messages and their dead letters are counted", func() bool { return l.route().Unmatched == 20 })
	l.checkOnce()
	if r := l.route(); r.Converged || r.Filtered != 0 || !strings.Contains(r.Detail, "stray") {
		t.Errorf("the status is %+v", r)
	}
}

func TestEscapedSubjects(t *testing.T) {
	a, b := testmosquitto.StartInProcess(t), startNATS(t, "")
	nc := dialNATS(t, b.addr).Conn()
	got := make(chan *nats.Msg, 1)
	_, err := nc.ChanSubscribe("out.>", got)
	check(t, err)
	check(t, nc.Flush())
	newLedger(t).forward(mqttAt(a.Addr), coreAt(b.addr), `topic: "in/#"`, `topic: "out.{1}", escape: true`).connect()
	c := testmosquitto.Dial(t, a.Addr)
	for topic, want := range map[string]string{
		"in/a/ä": "out.a.ä", "in/v1.0/room 1": "out.v1%2E0.room%201", "in//x/": "out.%.x.%", "in/5%/*>": "out.5%25.%2A%3E",
	} {
		c.Publish(topic, "")
		until(t, topic+" arrives", func() bool { return len(got) > 0 })
		if m := <-got; m.Subject != want {
			t.Errorf("%q became %q, want %q", topic, m.Subject, want)
		}
	}
}

func TestJetStreamBacklog(t *testing.T) {
	s := startNATS(t, "jetstream {}")
	target := testmosquitto.NewProxy(t, s.addr)
	target.Refuse(true)
	l, _ := betweenStreams(t, s)
	backlog := func(want uint64) {
		until(t, fmt.Sprint("the backlog is ", want), func() bool {
			sub := l.Status().Sessions[0].Subscriptions[0]
			return sub.Route == "r" && sub.Backlog == want
		})
	}
	l.send(10)
	l.forward(natsAt(s.addr), natsAt(target.Addr), "topic: in.x", "topic: out.x", "in_flight: 4")
	backlog(6)
	l.send(5) // the window is full, so no delivery reveals these
	backlog(11)
	target.Refuse(false)
	l.balance(outcome{})
	backlog(0)
}
