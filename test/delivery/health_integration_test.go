//go:build integration

package delivery

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/memory"
	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/bridge/source/filesource"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

func TestIntegrationSlowLinkFromStream(t *testing.T) {
	t.Parallel()
	rate, consumer := 128_000, ", consumer: quick"
	if soak {
		rate, consumer = 32_000, ""
	}
	for name, sizes := range map[string]struct{ count, bytes int }{"one large": {1, 600_000}, "many": {40, 20_000}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, b, l := startNATS(t, "jetstream {}"), mosquitto(t), newLedger(t)
			js := dialNATS(t, s.addr)
			_, err := createStream(t, js, "in", 1).CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "quick", AckWait: 3 * time.Second})
			check(t, err)
			l.fromStream(js, "in.x")
			l.watchMQTT(b.Addr, "out")
			l.send(1)
			for range sizes.count {
				l.publish(l.next() + strings.Repeat(" ", sizes.bytes))
			}
			l.send(1)
			link := testmosquitto.NewProxy(t, s.addr)
			link.Throttle(rate)
			l.forward(natsAt(link.Addr), mqttAt(b.Addr), "topic: in.x"+consumer, "topic: out")
			l.balance(outcome{})
			l.checkOnce()
			l.checkOrder()
		})
	}
}

func TestIntegrationBacklogInAStreamDegrades(t *testing.T) {
	t.Parallel()
	s, began := startNATS(t, "jetstream {}"), time.Now()
	l, _ := betweenStreams(t, s)
	l.restart(run.Options{Now: func() time.Time { return began.Add(20 * time.Since(began)) }})
	l.send(200)
	l.forward(natsAt(s.addr), natsAt(s.addr)+", publish_rate: 50", "topic: in.x", "topic: out.x", "in_flight: 2")
	l.degrades("behind its stream")
	l.balance(outcome{})
	l.recovers()
}

func TestIntegrationFilterChangeLosesNothing(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		protocol, target, route string
		unreachable             bool
	}{
		"unreachable target": {protocol: mqtt5, route: "r", unreachable: true},
		"MQTT 3.1.1":         {protocol: mqtt311, route: "r", unreachable: true},
		"backlog":            {protocol: mqtt5, route: "r", target: ", publish_rate: 100"},
		"healthy":            {protocol: mqtt5, route: "r"},
		"renamed":            {protocol: mqtt5, route: "other"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, l := mosquitto(t), newLedger(t)
			link := testmosquitto.NewProxy(t, b.Addr)
			apply := func(route, filter string) {
				l.apply(`bridge: {drain_timeout: 1s}
sessions: [{id: a, %s, %s}, {id: b, %s%s}]
routes: [{id: %s, from: {session: a, topic: %q}, to: {session: b, topic: out}}]`,
					mqttAt(b.Addr), tt.protocol, mqttAt(link.Addr), tt.target, route, filter)
			}
			l.fromMQTT(b.Addr, "in/x")
			l.watchMQTT(b.Addr, "out")
			apply("r", "in/+")
			l.connect()
			if link.Refuse(tt.unreachable); tt.unreachable {
				link.Cut()
			}
			l.send(40)
			publishing, stop := context.WithCancel(t.Context())
			var publisher sync.WaitGroup
			publisher.Go(func() {
				for publishing.Err() == nil && len(l.sent) < 300 {
					l.send(1)
				}
			})
			apply(tt.route, "in/#")
			stop()
			publisher.Wait()
			link.Refuse(false)
			l.balance(outcome{})
			l.recovers()
		})
	}
}

// The broker has queued messages for a subscription that stays, because another route has it too.
func TestIntegrationFilterChangeBesideAnotherRoute(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		b, l := mosquitto(t), newLedger(t)
		link := testmosquitto.NewProxy(t, b.Addr)
		apply := func(filter string) {
			l.apply(`bridge: {drain_timeout: 0s}
sessions: [{id: a, %s}, {id: b, %s}]
routes:
  - {id: r, from: {session: a, topic: %q}, to: {session: b, topic: out}, in_flight: 4}
  - {id: s, from: {session: a, topic: in/+}, to: {session: b, topic: other}, in_flight: 4}`, durableAt(b.Addr, "a"), mqttAt(link.Addr), filter)
		}
		l.fromMQTT(b.Addr, "in/x")
		l.watchMQTT(b.Addr, "out")
		apply("in/+")
		l.connect()
		link.Refuse(true)
		link.Cut()
		l.send(40)
		if restart {
			l.restart(run.Options{})
		}
		apply("in/#")
		l.send(40)
		link.Refuse(false)
		l.balance(outcome{})
		l.checkOrder()
		if n := len(l.arrivals()); n > len(l.sent)+10 {
			t.Errorf("%d messages arrived for %d", n, len(l.sent))
		}
	}
}

func TestIntegrationFilterChangeStoresWhatNoLongerMatches(t *testing.T) {
	t.Parallel()
	b, l, unreachable := mosquitto(t), newLedger(t), testmosquitto.FreeAddr(t)
	apply := func(filter string) {
		l.apply(`bridge: {drain_timeout: 0s}
sessions: [{id: a, %s}, {id: b, %s}]
routes: [{id: r, from: {session: a, topic: %s}, to: {session: b, topic: out}, in_flight: 4, %s}]`,
			durableAt(b.Addr, "a"), mqttAt(unreachable), filter, deadLetters)
	}
	apply("in")
	until(t, "the source converges", func() bool { return l.Status().Sessions[0].Converged })
	l.fromMQTT(b.Addr, "in")
	l.send(10)
	until(t, "the window fills", func() bool { return l.route().InFlight == 4 })
	apply("other")
	if loss := l.Status().Loss; loss != "" {
		t.Fatal(loss)
	}
	l.balance(outcome{deadLetters: 10})
}

func TestIntegrationChangeReportsAbandonedMessages(t *testing.T) {
	t.Parallel()
	const route = "routes: [{id: r, from: {session: a, topic: in}, to: {session: b, topic: out}}]"
	for _, next := range []struct{ client, routes string }{{"first", ""}, {"second", route}} {
		b, l, unreachable := mosquitto(t), newLedger(t), testmosquitto.FreeAddr(t)
		apply := func(client, routes string) {
			l.apply("bridge: {drain_timeout: 0s}\nsessions: [{id: a, %s}, {id: b, %s}]\n%s", durableAt(b.Addr, client), mqttAt(unreachable), routes)
		}
		apply("first", route)
		until(t, "the source converges", func() bool { return l.Status().Sessions[0].Converged })
		l.fromMQTT(b.Addr, "in")
		l.send(3)
		until(t, "the messages are in flight", func() bool { return l.route().InFlight == 3 })
		apply(next.client, next.routes)
		l.degrades("3 unconfirmed messages")
	}
}

// leaseStore is a lease store that bridges with one name share.
type leaseStore struct{ all sync.Map }

func (s *leaseStore) Session(id string) (barrier.Leases, error) {
	store, _ := s.all.LoadOrStore(id, memory.New(memory.Options{}))
	return store.(*memory.Store), nil
}

func TestIntegrationLeaseHeldByAnotherBridge(t *testing.T) {
	t.Parallel()
	const text = `bridge: {deployment_mode: clustered, cluster: {members: [%s]}}
sessions: [{id: %s, %s, exclusive: true}, {id: b, %s}]
routes: [{id: r, from: {session: %[2]s, topic: in}, to: {session: b, topic: out}}]`
	for name, tt := range map[string]struct {
		roster, session, want string
		sameBroker            bool
	}{
		"other members":      {"w1", "plant", "held by e1, which is not in the roster", false},
		"same member IDs":    {"e1, w1", "plant", "held by e1 for another broker", false},
		"no roster":          {"", "plant", "held by e1 for another broker", false},
		"same client ID":     {"w1", "renamed", "held by e1, which is not in the roster", true},
		"nothing in dispute": {"w1", "renamed", "", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store, first := new(leaseStore), mosquitto(t)
			second := first
			if !tt.sameBroker {
				second = mosquitto(t)
			}
			east := newSite(t, run.Options{Member: "e1", Leases: store})
			east.apply(text, "e1", "plant", durableAt(first.Addr, "plant"), mqttAt(first.Addr)).connect()
			west := newSite(t, run.Options{Member: "w1", Leases: store})
			west.apply(text, tt.roster, tt.session, durableAt(second.Addr, "plant"), mqttAt(second.Addr))
			if tt.want != "" {
				west.reports(tt.want)
				edited := strings.Replace(text, "topic: out", "topic: other", 1)
				next, err := document.Parse(fmt.Appendf(nil, edited, tt.roster, tt.session, durableAt(second.Addr, "plant"), mqttAt(second.Addr)))
				check(t, err)
				if found := west.Check(t.Context(), next, bridge.ForPlan, ""); !strings.Contains(fmt.Sprint(found.Problems), "--accept: down:"+tt.session) {
					t.Errorf("an edit of the route has the problems %q", found.Problems)
				}
				if n := east.Status().Sessions[1].Connects; n != 1 {
					t.Errorf("the holder connected %d times", n)
				}
				east.stop()
			}
			west.connect()
			west.fromMQTT(second.Addr, "in")
			west.watchMQTT(second.Addr, "out")
			west.send(10)
			west.balance(outcome{})
		})
	}
}

func retain(c *testmosquitto.Client, topic, payload string) {
	c.Send(&paho.Publish{Topic: topic, QoS: 1, Retain: true, Payload: []byte(payload)})
}

func TestIntegrationRetainedMessagesAreRestored(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		source, target string
		stopped        bool
	}{
		"clean":                {source: "clean_start: true", target: "clean_start: true"},
		"durable":              {source: mqtt5, target: mqtt5},
		"MQTT 3.1.1":           {source: mqtt311, target: mqtt311},
		"while it was stopped": {source: mqtt5, target: mqtt5, stopped: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b, l := mosquitto(t), mosquitto(t), newLedger(t)
			start := func() {
				l.forward(mqttAt(a.Addr)+", "+tt.source, mqttAt(b.Addr)+", "+tt.target, `topic: "state/#"`, `topic: "{topic}"`)
			}
			publisher := testmosquitto.Dial(t, a.Addr)
			for i := range 20 {
				retain(publisher, fmt.Sprint("state/", i), fmt.Sprint(i))
			}
			start()
			until(t, "all are forwarded", func() bool { return l.route().Delivered >= 20 })
			if tt.stopped {
				a.Await(t, 0, "Received PUBACK", "Mid: 20,")
				l.restart(run.Options{})
			}
			b.Kill()
			b.Restart(t)
			if tt.stopped {
				start()
			}
			watcher := testmosquitto.Dial(t, b.Addr, "state/#")
			until(t, "the target receives them again", func() bool { return len(copies(watcher)) == 20 })
			testmosquitto.Dial(t, b.Addr, "state/#").AwaitCount(20)
			l.recovers()
		})
	}
}

func TestIntegrationRetainedMessagesThatCannotBeRestored(t *testing.T) {
	t.Parallel()
	a, b, l := mosquitto(t), mosquitto(t), newLedger(t)
	l.forward(mqttAt(a.Addr), mqttAt(b.Addr), "topic: in", "topic: out, retain: set").connect()
	testmosquitto.Dial(t, a.Addr).Publish("in", "x")
	until(t, "it is forwarded", func() bool { return l.route().Delivered == 1 })
	b.Kill()
	b.Restart(t)
	l.degrades("may have lost its retained messages")
}

func TestIntegrationRestoringKeepsANewerRetainedValue(t *testing.T) {
	t.Parallel()
	a, b, l := mosquitto(t), mosquitto(t), newLedger(t)
	link := testmosquitto.NewProxy(t, b.Addr)
	l.apply(`sessions: [{id: a, %s}, {id: b, %s}]
routes:
  - {id: r1, from: {session: a, topic: "state/#"}, to: {session: b, topic: "{topic}"}}
  - {id: r2, from: {session: b, topic: "state/#"}, to: {session: a, topic: "{topic}"}}`, cleanAt(a.Addr), cleanAt(link.Addr)).connect()
	onA, onB := testmosquitto.Dial(t, a.Addr), testmosquitto.Dial(t, b.Addr, "state/#")
	retain(onA, "state/a", "old")
	retain(onA, "state/z", "deleted") // Mosquitto sends it after the other
	until(t, "both are confirmed", func() bool { return l.route().Delivered == 2 })
	link.Refuse(true)
	link.Cut()
	retain(onB, "state/a", "new")
	retain(onB, "state/z", "")
	link.Refuse(false)
	until(t, "the retained messages are restored", func() bool { return copies(onB)["deleted"] > 1 })
	for _, broker := range []*testmosquitto.Broker{a, b} {
		if got := testmosquitto.Dial(t, broker.Addr, "state/a").AwaitCount(1)[0]; string(got.Payload) != "new" {
			t.Errorf("%s retains %q", broker.Addr, got.Payload)
		}
	}
}

func TestIntegrationRotatedCredentials(t *testing.T) {
	t.Parallel()
	l, passwords := newLedger(t), filepath.Join(t.TempDir(), "passwords")
	write := func(path, text string) { check(t, os.WriteFile(path, []byte(text), 0o600)) }
	rotate := func(password string) {
		check(t, exec.Command("mosquitto_passwd", "-b", "-c", passwords, "bridge", password).Run())
		write(filepath.Join(l.dir, "login"), "username: bridge\npassword: "+password)
	}
	const users = "no_auth_user: test\nauthorization {users: [{user: test, password: test}, {user: bridge, password: first}]}"
	rotate("first")
	a, b := mosquitto(t, "password_file "+passwords), startNATS(t, users)
	const login = ", credentials: file:login"
	l.forward(mqttAt(a.Addr)+login, coreAt(b.addr)+login, "topic: in", "topic: out").connect()
	reconnect := func(connects uint64) {
		a.Kill()
		b.stop()
		a.Restart(t)
		b.start(t)
		until(t, "both sessions reconnect", func() bool {
			s := l.Status().Sessions
			return s[0].Connects >= connects && s[1].Connects >= connects
		})
		l.connect()
	}

	write(filepath.Join(l.dir, "login"), "") // half written: the previous password stays in use
	reconnect(2)

	rotate("second")
	config, err := os.ReadFile(filepath.Join(b.dir, "nats.conf"))
	check(t, err)
	write(filepath.Join(b.dir, "nats.conf"), strings.Replace(string(config), "password: first", "password: second", 1))
	reconnect(3)
	l.fromMQTT(a.Addr, "in")
	l.watchSubject(dialNATS(t, b.addr).Conn(), "out")
	l.send(10)
	l.balance(outcome{})
}

func TestIntegrationRedeliveriesKeepTheirKeys(t *testing.T) {
	t.Parallel()
	const count = 20
	var keys sync.Map // of each payload
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		key := r.Header.Get("Idempotency-Key")
		if first, _ := keys.LoadOrStore(string(body), key); first != key {
			t.Errorf("%s has the keys %s and %s", body, first, key)
		}
	}))
	defer hook.Close()
	s, l := startNATS(t, "jetstream {}"), newLedger(t)
	js := dialNATS(t, s.addr)
	in, out := createStream(t, js, "in", 1), createStream(t, js, "out", 1)
	for range count { // equal messages are not duplicates
		_, err := js.Publish(t.Context(), "in.same", []byte("same"))
		check(t, err)
	}
	l.fromStream(js, "in.x")
	l.send(count)
	for range 2 {
		l.apply(`sessions: [{id: a, %s}, {id: b, %[1]s}, {id: hook, kind: http, url: %q}]
routes:
  - {id: r1, from: {session: a, topic: "in.*"}, to: {session: b, topic: out.x}}
  - {id: r2, from: {session: a, topic: "in.*"}, to: {session: b, topic: out.x}}
  - {id: r3, from: {session: a, topic: in.x}, to: {session: hook}}`, natsAt(s.addr), hook.URL)
		until(t, "every message is confirmed", func() bool {
			r := l.Status().Routes
			return r[0].Delivered >= 2*count && r[1].Delivered >= 2*count && r[2].Delivered >= count
		})
		l.restart(run.Options{})
		for _, route := range []string{"r1", "r2", "r3"} { // as if a crash had lost every acknowledgement
			check(t, in.DeleteConsumer(t.Context(), "gdn-bridge-"+route))
		}
	}
	info, err := out.Info(t.Context())
	check(t, err)
	if info.State.Msgs != 4*count {
		t.Errorf("the target stream has %d messages, want %d from each of two routes", info.State.Msgs, 2*count)
	}
}

// logFile collects a log while a test reads it.
type logFile struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (f *logFile) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.text.Write(p)
}

func (f *logFile) clear() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.text.Reset()
}

func (f *logFile) has(text string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Contains(f.text.String(), text)
}

// startHost runs a document as the gdn bridge command does. Its log has only warnings.
func (l *ledger) startHost(text string) (h *host.Host, log *logFile, stop func()) {
	path, log := filepath.Join(l.dir, "bridge.yaml"), new(logFile)
	check(l.t, os.WriteFile(path, []byte(text), 0o600))
	logger := slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	l.restart(run.Options{Logger: logger})
	h, err := host.New(host.Config{Source: filesource.New(path, 0), Runner: l.Runner, Logger: logger})
	check(l.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = h.Run(ctx) })
	stop = func() { cancel(); running.Wait() }
	l.t.Cleanup(stop)
	until(l.t, "the bridge is ready", func() bool { return h.Status().Ready })
	l.connect()
	return h, log, stop
}

func TestIntegrationRestartLosesNothingUnlessClean(t *testing.T) {
	t.Parallel()
	for _, clean := range []string{"clean_start: true", ""} {
		b, l := mosquitto(t), newLedger(t)
		link := testmosquitto.NewProxy(t, b.Addr)
		text := fmt.Sprintf(`sessions: [{id: a, %s, %s}, {id: b, %s}]
routes: [{id: r, from: {session: a, topic: in}, to: {session: b, topic: out}, %s}]`, mqttAt(link.Addr), clean, mqttAt(b.Addr), deadLetters)
		l.fromMQTT(b.Addr, "in")
		l.watchMQTT(b.Addr, "out")
		_, _, stop := l.startHost(text)
		stop()
		l.send(50)
		l.startHost(text)
		l.send(1)
		until(t, "the last message arrives", func() bool { return strings.Contains(fmt.Sprint(l.arrivals()), "m50") })
		lost := len(l.arrivals()) < len(l.sent)
		if lost != (clean != "") {
			t.Fatalf("with %q, %d of %d messages arrived", clean, len(l.arrivals()), len(l.sent))
		}
		if lost {
			link.Cut()
			l.degrades("published while it was disconnected")
		}
	}
}

func TestIntegrationLateMessagesAreLogged(t *testing.T) {
	t.Parallel()
	b, l := mosquitto(t), newLedger(t)
	link := testmosquitto.NewProxy(t, b.Addr)
	h, log, _ := l.startHost(fmt.Sprintf(`sessions: [{id: a, %s}, {id: b, %s, keep_alive: 1s}]
routes: [{id: r, from: {session: a, topic: in}, to: {session: b, topic: out}}]`, durableAt(b.Addr, "a"), mqttAt(link.Addr)))
	l.fromMQTT(b.Addr, "in")
	l.watchMQTT(b.Addr, "out")
	link.Pause(func() {
		l.send(3)
		until(t, "the log has a warning", func() bool { return log.has("messages are delayed") && log.has("route r") })
		if degraded := fmt.Sprint(h.Status().Degraded); strings.Count(degraded, "session b: ") > 1 || degraded == "[]" {
			t.Errorf("the problems are %s", degraded)
		}
	})
	l.balance(outcome{})
}

func TestIntegrationWillAndOnlineMessage(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"5.0", "3.1.1"} {
		b, l := mosquitto(t), newLedger(t)
		link, watcher := testmosquitto.NewProxy(t, b.Addr), testmosquitto.Dial(t, b.Addr, "state")
		retains := func(messages int, want string) {
			t.Helper()
			watcher.AwaitCount(messages)
			if got := testmosquitto.Dial(t, b.Addr, "state").AwaitCount(1)[0]; string(got.Payload) != want {
				t.Fatalf("MQTT %s: after %d messages the state is %s, want %s", protocol, messages, got.Payload, want)
			}
		}
		l.apply(`sessions: [{id: a, %s, protocol: %q, will: {topic: state, payload: down, online: up, retain: true}}]`, mqttAt(link.Addr), protocol)
		retains(1, "up")
		link.Cut()
		retains(3, "up")
		l.stop()
		retains(4, "down")
	}
}
