package delivery

import (
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

func TestMQTTFailover(t *testing.T) {
	a, b, c := testmosquitto.StartInProcess(t), testmosquitto.StartInProcess(t), testmosquitto.StartInProcess(t)
	viaB := testmosquitto.NewProxy(t, b.Addr)
	l := newLedger(t)
	l.fromMQTT(a.Addr, "in")
	l.watchMQTT(b.Addr, "out")
	l.watchMQTT(c.Addr, "out")
	target := fmt.Sprintf("%s, %s, failover_urls: [%q, %q]", mqttAt(testmosquitto.FreeAddr(t)), mqtt5, viaB.URL(), c.URL())
	l.forward(mqttAt(a.Addr), target, "topic: in", "topic: out, qos: 2").connect()
	l.send(10)
	l.balance(outcome{})
	viaB.Pause(func() {
		l.send(10)
		viaB.Refuse(true)
		viaB.Reset()
	})
	l.balance(outcome{})
	l.checkOrder()
	if n := c.Count(0, "Received PUBLISH"); n != 10 {
		t.Errorf("the last broker received %d messages, want 10", n)
	}
}

func TestLastWill(t *testing.T) {
	for _, protocol := range []string{mqtt5, mqtt311} {
		b := testmosquitto.StartInProcess(t)
		proxy, watcher := testmosquitto.NewProxy(t, b.Addr), testmosquitto.Dial(t, b.Addr, "state/+")
		newLedger(t).apply(`sessions: [{id: a, %s, %s, will: {topic: "state/{member}", payload: "{member} is down", retain: true}}]`,
			mqttAt(proxy.Addr), protocol).connect()
		proxy.Refuse(true)
		proxy.Cut()
		if m := watcher.AwaitCount(1)[0]; m.Topic != "state/m1" || string(m.Payload) != "m1 is down" || m.QoS != 1 || !m.Retain {
			t.Errorf("%s: the will is %v", protocol, m)
		}
	}
}

func TestNoLocal(t *testing.T) {
	testNoLocal(t, testmosquitto.StartInProcess(t), testmosquitto.StartInProcess(t))
}

func testNoLocal(t *testing.T, a, b *testmosquitto.Broker) {
	const twoWay = `sessions: [{id: a, %s}, {id: b, %s}]
routes:
  - {id: r1, from: {session: a, topic: x/+}, to: {session: b, topic: "{topic}"}}
  - {id: r2, from: {session: b, topic: x/+}, to: {session: a, topic: "{topic}"}}
`
	l := newLedger(t)
	l.apply(twoWay, cleanAt(a.Addr), cleanAt(b.Addr)).connect()
	l.fromMQTT(a.Addr, "x/1")
	l.watchMQTT(b.Addr, "x/1")
	l.send(10)
	l.balance(outcome{})
	l.fromMQTT(b.Addr, "x/2") // this message follows any echoes
	l.watchMQTT(a.Addr, "x/2")
	l.send(1)
	l.balance(outcome{})
	if r := l.Status().Routes[1]; r.Looped != 0 {
		t.Errorf("%d messages came back", r.Looped)
	}

	// This route needs the messages that the session itself publishes.
	const chained = "  - {id: r3, from: {session: b, topic: x/+}, to: {session: b, topic: copy}}"
	l.apply(twoWay+chained, cleanAt(a.Addr), cleanAt(b.Addr)).connect()
	l.fromMQTT(a.Addr, "x/3")
	l.watchMQTT(b.Addr, "copy")
	l.send(10)
	l.balance(outcome{})
}

// One HTTPS port serves MQTT to clients with the right ALPN protocol or WebSocket query.
func TestALPNAndWebSocketQuery(t *testing.T) {
	b := testmosquitto.StartInProcess(t)
	relay := func(client net.Conn) {
		defer client.Close()
		if broker, err := net.Dial("tcp", b.Addr); err == nil {
			go func() { _, _ = io.Copy(broker, client); _ = broker.Close() }()
			_, _ = io.Copy(client, broker)
		}
	}
	const query = "signature=a%2Fb&user=1"
	front := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.RequestURI != "/mqtt?"+query {
			panic(http.ErrAbortHandler)
		}
		if c, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{"mqtt"}}); err == nil {
			relay(websocket.NetConn(r.Context(), c, websocket.MessageBinary))
		}
	}))
	front.TLS = &tls.Config{NextProtos: []string{"x-mqtt"}}
	front.Config.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){
		"x-mqtt": func(_ *http.Server, c *tls.Conn, _ http.Handler) { relay(c) },
	}
	front.StartTLS()
	t.Cleanup(front.Close)

	l := newLedger(t)
	check(t, os.WriteFile(filepath.Join(l.dir, "ca"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw}), 0o600))
	source := fmt.Sprintf(`kind: mqtt, url: "mqtts://%s", tls: {ca: "file:ca", alpn: [x-mqtt]}`, front.Listener.Addr())
	target := fmt.Sprintf(`kind: mqtt, url: "wss://%s?%s", tls: {ca: "file:ca"}`, front.Listener.Addr(), query)
	l.forward(source, strings.Replace(target, "user=1", "user=2", 1), "topic: in", "topic: out").reports("WebSocket handshake")
	if text := l.Status().Sessions[1].LastError; strings.Contains(text, "signature") {
		t.Errorf("the error reveals the query: %s", text)
	}
	l.forward(source, target, "topic: in", "topic: out").connect()
	l.fromMQTT(b.Addr, "in")
	l.watchMQTT(b.Addr, "out")
	l.send(3)
	l.balance(outcome{})
}
