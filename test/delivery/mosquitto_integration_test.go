//go:build integration

package delivery

import (
	"fmt"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

func mosquitto(t testing.TB, config ...string) *testmosquitto.Broker {
	return testmosquitto.Start(t, append(config, "persistence false", "set_tcp_nodelay true")...)
}

func TestIntegrationBrokers(t *testing.T) {
	t.Parallel()
	t.Run("Mosquitto", testMosquitto)
	if soak { // RabbitMQ takes too long to install for every run
		t.Run("RabbitMQ", testRabbitMQ)
	}
}

func testMosquitto(t *testing.T) {
	t.Parallel()
	standard := mosquitto(t)
	runSuite(t, "5.0", broker{addr: standard.Addr, protocol: mqtt5, huge: true, retains: true})
	runSuite(t, "3.1.1", broker{addr: standard.Addr, protocol: mqtt311, huge: true, retains: true})
	reduced := mosquitto(t, "max_qos 1", "retain_available false", "max_inflight_messages 2", fmt.Sprint("max_packet_size ", reducedSize))
	runSuite(t, "reduced 5.0", broker{addr: reduced.Addr, protocol: mqtt5, small: true, downgrades: true})
	runSuite(t, "reduced 3.1.1", broker{addr: mosquitto(t, "max_inflight_messages 2").Addr, protocol: mqtt311})
}

func TestIntegrationNoLocal(t *testing.T) { testNoLocal(t, mosquitto(t), mosquitto(t)) }

func TestIntegrationObsoleteSubscription(t *testing.T) {
	testObsoleteSubscription(t, func(t testing.TB) *testmosquitto.Broker { return mosquitto(t) })
}

func TestIntegrationRaisedInFlightTakesEffect(t *testing.T) {
	for _, protocol := range []string{mqtt5, mqtt311} {
		b, l := mosquitto(t, "max_inflight_messages 0"), newLedger(t)
		target := testmosquitto.NewProxy(t, b.Addr)
		target.Refuse(true)
		l.fromMQTT(b.Addr, "in")
		l.watchMQTT(b.Addr, "out")
		for _, limit := range []int{1, 500} {
			l.forward(mqttAt(b.Addr)+", "+protocol, mqttAt(target.Addr), "topic: in", "topic: out", fmt.Sprint("in_flight: ", limit))
			until(t, "the source converges", func() bool { return l.Status().Sessions[0].Converged })
			l.send(300)
			until(t, "the window fills", func() bool { return l.route().InFlight == limit })
		}
		target.Refuse(false)
		l.balance(outcome{})
		l.checkOnce()
	}
}

func TestIntegrationTargetWithOnlyQoS0(t *testing.T) {
	a, b := mosquitto(t), mosquitto(t, "max_qos 0")
	l := newLedger(t)
	l.fromMQTT(a.Addr, "in")
	l.watchMQTT(b.Addr, "out")
	l.forward(mqttAt(a.Addr), mqttAt(b.Addr), "topic: in", "topic: out, qos: 0").connect()
	l.forward(mqttAt(a.Addr), mqttAt(b.Addr), "topic: in", "topic: out").reports("downgraded to QoS 0")
	l.send(3)
	l.balance(outcome{})
	if n := l.route().Downgraded; n != 3 {
		t.Errorf("%d messages count as downgraded, want 3", n)
	}
}

func TestIntegrationLastWillWithinBrokerLimits(t *testing.T) {
	b := mosquitto(t, "max_qos 0", "retain_available false")
	proxy, watcher := testmosquitto.NewProxy(t, b.Addr), testmosquitto.Dial(t, b.Addr, "state")
	newLedger(t).apply(`sessions: [{id: a, %s, will: {topic: state, payload: down, qos: 2, retain: true}}]`,
		mqttAt(proxy.Addr)).connect()
	proxy.Refuse(true)
	proxy.Cut()
	if m := watcher.AwaitCount(1)[0]; string(m.Payload) != "down" {
		t.Errorf("the will is %v", m)
	}
}
