//go:build integration

package run_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"

	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// mosquitto starts a broker without persistence, since no scenario restarts it.
func mosquitto(t testing.TB) *testmosquitto.Broker {
	return testmosquitto.Start(t, "persistence false", "set_tcp_nodelay true")
}

func TestIntegrationDataPath(t *testing.T) { testDataPath(t, mosquitto) }

func TestIntegrationMQTTTLS(t *testing.T) {
	testTLS(t, []string{"mqtts", "wss"}, func(dir string) map[string]string {
		ports := map[string]string{}
		var lines []string
		for _, scheme := range []string{"mqtts", "wss"} {
			for _, name := range []string{"good", "expired", "named", "mutual"} {
				_, port, _ := net.SplitHostPort(testmosquitto.FreeAddr(t))
				ports[scheme+" "+name] = port
				lines = append(lines, "listener "+port+" 127.0.0.1")
				if scheme == "wss" {
					lines = append(lines, "protocol websockets")
				}
				certificate := name
				if name == "mutual" {
					certificate = "good"
					lines = append(lines, "cafile "+filepath.Join(dir, "ca.pem"), "require_certificate true")
				}
				lines = append(lines, "certfile "+filepath.Join(dir, certificate+".pem"), "keyfile "+filepath.Join(dir, certificate+".key"))
			}
		}
		testmosquitto.Start(t, lines...)
		return ports
	})
}

func TestIntegrationMQTTReadsRenewedCertificates(t *testing.T) {
	testRenewedCertificates(t, "mqtt", func(dir string) string {
		addr := testmosquitto.FreeAddr(t)
		_, port, _ := net.SplitHostPort(addr)
		testmosquitto.Start(t, "listener "+port+" 127.0.0.1", "cafile "+filepath.Join(dir, "ca.pem"), "require_certificate true",
			"certfile "+filepath.Join(dir, "good.pem"), "keyfile "+filepath.Join(dir, "good.key"))
		return "mqtts://" + addr
	})
}

// TestIntegrationRefusedForGood: what the target's broker does not allow goes where dead letters go, with the reason, and is acknowledged.
func TestIntegrationRefusedForGood(t *testing.T) {
	acl := filepath.Join(t.TempDir(), "acl")
	if err := os.WriteFile(acl, []byte("topic read #\ntopic write in/#\ntopic write dead/#\ntopic write out/ok\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	a := testmosquitto.Start(t)
	b := testmosquitto.Start(t, "acl_file "+acl)
	dir := t.TempDir()
	m := start(t, run.Options{Secrets: session.Secrets(dir)}, doc(a.URL(), b.URL(),
		`{id: topic, from: {session: a, topic: one/+}, to: {session: b, topic: "out/{1}"}, dead_letter: {session: b, topic: "dead/{1}"}}`,
		`{id: file, from: {session: a, topic: two/+}, to: {session: b, topic: "out/{1}"}, dead_letter: {file: "file:letters.jsonl"}}`,
		`{id: none, from: {session: a, topic: three/+}, to: {session: b, topic: "out/{1}"}}`,
		`{id: form, from: {session: a, topic: four}, transform: {payload: "payload.x"}, to: {session: b, topic: out/ok}, dead_letter: {file: "file:letters.jsonl"}}`,
	)).converge()
	in, out := testmosquitto.Dial(t, a.Addr), testmosquitto.Dial(t, b.Addr, "#")
	for _, topic := range []string{"one/no", "one/ok", "two/no", "three/no", "four"} {
		in.Publish(topic, "not JSON")
	}
	got := map[string]*paho.Publish{}
	for _, p := range out.AwaitCount(2) {
		got[p.Topic] = p
	}
	dead := got["dead/no"]
	if dead == nil || got["out/ok"] == nil {
		t.Fatalf("came %v", got)
	}
	if u := dead.Properties.User; !strings.Contains(u.Get("gdn-reason"), "ot authorized") || u.Get("gdn-route") != "topic" || u.Get("gdn-topic") != "one/no" {
		t.Errorf("the letter says %v", u)
	}
	// Without dead_letter, a denied message is refused only after a later one is accepted.
	testwait.Until(t, "the message is denied", func() bool { return m.route("none").Retried > 0 })
	in.Publish("three/ok", "")
	var letters string
	testwait.Until(t, "everything is settled", func() bool {
		raw, _ := os.ReadFile(filepath.Join(dir, "letters.jsonl"))
		letters = string(raw)
		return strings.Count(letters, "\n") == 2 && m.route("none").Refused == 1 && m.route("none").InFlight == 0 && m.route("topic").InFlight == 0
	})
	for _, want := range []string{`"route":"file"`, `"topic":"two/no"`, "authorized", `"text":"not JSON"`, `"route":"form"`, "payload: "} {
		if !strings.Contains(letters, want) {
			t.Errorf("the letters lack %q:\n%s", want, letters)
		}
	}
	if r := m.route("topic"); r.Refused != 1 || r.Delivered != 1 || r.Converged {
		t.Errorf("the route is %+v: half of what came is refused", r)
	}
	ctx, cancel := context.WithTimeout(t.Context(), testmosquitto.Patience)
	defer cancel()
	if err := m.Drain(ctx); err != nil {
		t.Error(err)
	}
}

// TestIntegrationAtLeastOnceInOrder: connections to both brokers are cut again and again; nothing is lost, and the order of each topic is kept.
func TestIntegrationAtLeastOnceInOrder(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"5.0", "3.1.1"} {
		for _, qos := range []int{1, 2} {
			t.Run(fmt.Sprintf("%s QoS %d", version, qos), func(t *testing.T) {
				a, b := mosquitto(t), mosquitto(t)
				pa, pb := testmosquitto.NewProxy(t, a.Addr), testmosquitto.NewProxy(t, b.Addr)
				text := doc(pa.URL(), pb.URL(), fmt.Sprintf(`{id: r, from: {session: a, topic: in/+, qos: %d}, to: {session: b, topic: "out/{1}", qos: %d}}`, qos, qos))
				if version == "3.1.1" {
					text = strings.NewReplacer("session_expiry: 1h", `protocol: "3.1.1"`, "bridge-b", `bridge-b, protocol: "3.1.1"`).Replace(text)
				}
				m := start(t, run.Options{}, text).converge()
				in, out := testmosquitto.Dial(t, a.Addr), testmosquitto.Dial(t, b.Addr, "out/+")
				const each = 150
				for i := range each {
					for _, topic := range []string{"x", "y"} {
						in.Publish("in/"+topic, fmt.Sprint(i))
					}
					if i%20 == 0 {
						m.converge() // so that there are connections to cut
					}
					switch i % 20 {
					case 7:
						pa.Cut()
					case 14:
						pb.Cut()
					case 17:
						pa.Cut()
						pb.Cut()
					}
				}
				var want []string
				for i := range each {
					want = append(want, fmt.Sprint(i))
				}
				t.Cleanup(func() {
					if t.Failed() {
						t.Logf("source's broker:\n%s\ntarget's broker:\n%s\n%+v", a.Tail(60), b.Tail(40), m.Status())
					}
				})
				out.Await("every message", func(got []*paho.Publish) bool {
					return len(firsts(payloads(got, "out/x"))) == each && len(firsts(payloads(got, "out/y"))) == each
				})
				for _, topic := range []string{"out/x", "out/y"} {
					if got := firsts(payloads(out.Got(), topic)); !slices.Equal(got, want) {
						t.Errorf("%s came as %v", topic, got)
					}
				}
				if pa.Served() < 5 || pb.Served() < 5 {
					t.Errorf("there were %d and %d connections: nothing was cut", pa.Served(), pb.Served())
				}
			})
		}
	}
}

// TestIntegrationBackPressure: while the target is away, the source's broker is told to wait when in_flight messages are unconfirmed, and has the rest.
func TestIntegrationBackPressure(t *testing.T) {
	t.Parallel()
	a, b := mosquitto(t), mosquitto(t)
	pb := testmosquitto.NewProxy(t, b.Addr)
	m := start(t, run.Options{}, doc(a.URL(), pb.URL(), `{id: r, from: {session: a, topic: in}, to: {session: b, topic: out}, in_flight: 5}`)).converge()
	pb.Refuse(true)
	pb.Cut()
	in, out := testmosquitto.Dial(t, a.Addr), testmosquitto.Dial(t, b.Addr, "out")
	mark := a.Mark()
	for i := range 50 {
		in.Publish("in", fmt.Sprint(i))
	}
	testwait.Until(t, "in_flight is full", func() bool { return m.route("r").InFlight == 5 })
	in.Publish("other", "") // what the broker sent before is in its log
	a.Await(t, mark, "Received PUBLISH", "'other'")
	if n := a.Count(mark, "Sending PUBLISH to bridge-a"); n != 5 {
		t.Errorf("the source's broker has sent %d messages, and 5 may be under way", n)
	}
	if n := a.Count(mark, "Received PUBACK from bridge-a"); n != 0 {
		t.Errorf("%d are acknowledged, and the target has none", n)
	}
	if s := m.session("b"); s.Converged || s.LastError == "" {
		t.Errorf("session b is %+v", s)
	}
	pb.Refuse(false)
	got := firsts(payloads(out.AwaitCount(50), "out"))
	if len(got) != 50 || got[49] != "49" {
		t.Errorf("came %v", got)
	}
}

// TestIntegrationDurableAcrossProcesses: what is not confirmed when a process ends, drained or not, its source delivers to the next.
func TestIntegrationDurableAcrossProcesses(t *testing.T) {
	t.Parallel()
	a, b := mosquitto(t), mosquitto(t)
	pb := testmosquitto.NewProxy(t, b.Addr)
	text := doc(a.URL(), pb.URL(), `{id: r, from: {session: a, topic: in}, to: {session: b, topic: out}}`)
	m := start(t, run.Options{}, text).converge()
	pb.Refuse(true)
	pb.Cut()
	in, out := testmosquitto.Dial(t, a.Addr), testmosquitto.Dial(t, b.Addr, "out")
	for i := range 10 {
		in.Publish("in", fmt.Sprint(i))
	}
	testwait.Until(t, "it is all under way", func() bool { return m.route("r").InFlight == 10 })
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := m.Drain(ctx); err == nil || !strings.Contains(err.Error(), "10 messages") {
		t.Errorf("drain says %v", err)
	}
	mark := a.Mark()
	m.stop()
	a.Await(t, mark, "Received DISCONNECT from bridge-a")
	for i := range 5 {
		in.Publish("in", fmt.Sprint(10+i)) // nobody is there
	}
	pb.Refuse(false)
	m.swap(text)
	if got := firsts(payloads(out.AwaitCount(15), "out")); len(got) != 15 || got[0] != "0" || got[14] != "14" {
		t.Errorf("came %v", got)
	}
}
