//go:build integration

package delivery

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// defaultQueue restores Mosquitto's own limit, which the test broker lifts. Frequent statistics spare
// the tests a wait for them.
const defaultQueue = "max_queued_messages 1000\nsys_interval 1"

const possibleLoss = "messages may have been lost"

// catchUp waits until the source's queue has passed, and returns how many messages never arrived. It
// repeats its own last message, which a full queue drops too.
func (l *ledger) catchUp() (lost int) {
	until(l.t, "the queue has passed", func() bool {
		l.publish("end")
		return slices.Contains(l.arrivals(), "end")
	})
	arrived := l.arrivals()
	return len(slices.DeleteFunc(slices.Clone(l.sent), func(id string) bool { return slices.Contains(arrived, id) }))
}

func TestIntegrationRouteBehindAFailingWebhook(t *testing.T) {
	t.Parallel()
	for _, messages := range []int{300, 1500} {
		t.Run(fmt.Sprint(messages), func(t *testing.T) {
			t.Parallel()
			var repaired atomic.Bool
			hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if !repaired.Load() {
					w.WriteHeader(http.StatusServiceUnavailable)
				}
			}))
			defer hook.Close()
			a, b, l := mosquitto(t, defaultQueue), mosquitto(t), newLedger(t)
			l.apply(`sessions: [{id: a, %s}, {id: b, %s}, {id: hook, kind: http, url: %q}]
routes:
  - {id: r, from: {session: a, topic: "in/#"}, to: {session: b, topic: out}, in_flight: 60}
  - {id: webhook, from: {session: a, topic: "alarm/#"}, to: {session: hook}, in_flight: 60}`, durableAt(a.Addr, "a"), mqttAt(b.Addr), hook.URL).connect()
			l.fromMQTT(a.Addr, "in/x")
			l.watchMQTT(b.Addr, "out")
			testmosquitto.Dial(t, a.Addr).Publish("alarm/fire", "")
			l.send(messages)
			l.degrades("waits behind route webhook")
			until(t, "the outage lasts some seconds", func() bool { return l.Status().Routes[1].Retried > 40 })
			repaired.Store(true)
			lost := l.catchUp()
			until(t, "the routes recover", func() bool { return l.route().Converged })
			if lost > 0 {
				l.degrades(possibleLoss) // after the broker's next statistics
			}
			if reported := strings.Contains(l.problems(), possibleLoss+" between"); reported != (lost > 0) || reported != (messages > 1000) {
				t.Errorf("%d messages are lost, and the problems are %q", lost, l.problems())
			}
		})
	}
}

func TestIntegrationOverflowWhileTheBridgeIsStopped(t *testing.T) {
	t.Parallel()
	for name, protocol := range map[string]string{"5.0": mqtt5, "3.1.1": mqtt311, "QoS 2": mqtt5} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b, l := mosquitto(t, defaultQueue), mosquitto(t), newLedger(t)
			publisher, qos := testmosquitto.Dial(t, a.Addr), byte(1)
			if name == "QoS 2" {
				qos = 2
			}
			client := dialMQTT(t, a.Addr)
			l.publish = func(payload string) { wait(t, client.Publish("in/x", qos, false, payload)) }
			l.watchMQTT(b.Addr, "out/x")
			start := func() {
				l.forward(mqttAt(a.Addr)+", "+protocol, durableAt(b.Addr, "b"), fmt.Sprint(`topic: "in/#", qos: `, qos), `topic: "out/{1}"`).connect()
			}
			retain(publisher, "in/state/x", "old")
			start()
			l.restart(run.Options{})
			l.send(600)
			start()
			l.balance(outcome{})
			l.send(600) // these are not part of the queue
			l.balance(outcome{})
			if problems := l.problems(); problems != "" {
				t.Fatalf("nothing is lost, and the problems are %q", problems)
			}
			l.restart(run.Options{})
			l.send(1100)
			retain(publisher, "in/state/x", "dropped from the queue")
			start()
			l.degrades(possibleLoss + " before")
			if protocol == mqtt5 {
				until(t, "the retained value is repaired", func() bool { return retainedAt(t, b.Addr, "out/state")["out/state/x"] != "old" })
			}
		})
	}
}

func TestIntegrationLossFollowsTheBrokersEvidence(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		limit, statistics int // the broker's queue, and its seconds between statistics; 0 means none
		stated            string
		want              string // empty if no loss may be reported
	}{
		"raised limit":           {limit: 100_000, statistics: 1},
		"default limit":          {limit: 1000, statistics: 1, want: "has dropped 500 messages"},
		"no statistics":          {limit: 100_000, want: "queue_limit"},
		"stated limit":           {limit: 100_000, stated: ", queue_limit: 100000"},
		"stated and small limit": {limit: 100, stated: ", queue_limit: 100", want: possibleLoss},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := mosquitto(t, fmt.Sprint("max_queued_messages ", tt.limit), fmt.Sprint("sys_interval ", tt.statistics))
			b, l, log := mosquitto(t), newLedger(t), new(logFile)
			l.fromMQTT(a.Addr, "in")
			l.watchMQTT(b.Addr, "out")
			startAfter := func(messages int) {
				l.restart(run.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
				l.send(messages)
				l.forward(durableAt(a.Addr, "a")+tt.stated, durableAt(b.Addr, "b"), "topic: in", "topic: out").connect()
			}
			startAfter(0)
			startAfter(1500)
			if tt.want != "" {
				l.degrades(tt.want)
				startAfter(0)
				l.degrades(tt.want)
				return
			}
			l.balance(outcome{})
			if tt.statistics > 0 {
				until(t, "the broker is consulted", func() bool { return log.has("dropped nothing") || log.has(possibleLoss) })
			}
			l.stop() // this reports a suspicion that is still open
			if log.has(possibleLoss) {
				t.Error("nothing is lost, but a loss was reported")
			}
		})
	}
}

func TestIntegrationGapInAnUnfilteredStream(t *testing.T) {
	t.Parallel()
	s, b, l := startNATS(t, "jetstream {}"), mosquitto(t), newLedger(t)
	js := dialNATS(t, s.addr)
	_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "in", Subjects: []string{"in.>"}, MaxMsgsPerSubject: 5})
	check(t, err)
	start := func() { l.forward(natsAt(s.addr), mqttAt(b.Addr), `topic: "in.>"`, "topic: out").connect() }
	l.fromStream(js, "in.old")
	l.send(1)
	l.fromStream(js, "in.x")
	l.send(8) // this gap is older than the route
	start()
	until(t, "the stream is read", func() bool { return l.route().Delivered == 6 })
	l.restart(run.Options{})
	l.send(40)
	start()
	l.degrades("discarded 35 messages")
}

func TestIntegrationStreamDiscardsUnreadMessages(t *testing.T) {
	t.Parallel()
	for _, cause := range []string{"stopped", "burst", "burst while stopped", "blocked", "purged", "other subjects"} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			s, b, l := startNATS(t, "jetstream {}"), mosquitto(t), newLedger(t)
			js, link := dialNATS(t, s.addr), testmosquitto.NewProxy(t, b.Addr)
			_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "in", Subjects: []string{"in.>"}, MaxMsgs: 50})
			check(t, err)
			start := func() {
				l.forward(natsAt(s.addr), mqttAt(link.Addr), "topic: in.x", "topic: out", "in_flight: 4").connect()
			}
			others := func() {
				for range 120 {
					_, err := js.Publish(t.Context(), "in.other", nil)
					check(t, err)
				}
			}
			l.fromStream(js, "in.x")
			l.watchMQTT(b.Addr, "out")
			switch cause {
			case "stopped":
				start()
				l.restart(run.Options{})
				l.send(120)
				start()
				l.degrades("discarded sequences 1 to 70 before route r")
			case "burst", "burst while stopped":
				start()
				l.send(1)
				l.balance(outcome{})
				if cause != "burst" {
					l.restart(run.Options{})
				}
				for range 2000 {
					check(t, js.Conn().Publish("in.x", []byte("burst")))
				}
				l.send(1)
				start()
				until(t, "the last message arrives", func() bool { return slices.Contains(l.arrivals(), l.sent[1]) })
				if len(l.arrivals()) < 2000 {
					l.degrades("before route r")
				}
			case "blocked":
				start()
				link.Refuse(true)
				link.Cut()
				l.send(120)
				link.Refuse(false)
				until(t, "the last message arrives", func() bool { return slices.Contains(l.arrivals(), l.sent[119]) })
				if lost := l.catchUp(); lost > 0 { // the server may hand over each message before it discards it
					l.degrades("before route r")
				}
			case "purged":
				start()
				link.Refuse(true)
				link.Cut()
				l.send(10)
				until(t, "the window fills", func() bool { return l.route().InFlight == 4 })
				stream, err := js.Stream(t.Context(), "in")
				check(t, err)
				check(t, stream.Purge(t.Context()))
				l.send(1)
				l.degrades("discarded sequences 5 to 10 before route r")
			default:
				others() // before the consumer exists
				start()
				others()
				l.send(1)
				l.balance(outcome{})
				problems := l.problems()
				l.restart(run.Options{})
				start()
				if problems += l.problems(); problems != "" {
					t.Errorf("nothing is lost, and the problems are %q", problems)
				}
			}
		})
	}
}

func TestIntegrationRemovalStrandsNoQueuedMessage(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		protocol, letters         string
		removesSession, restarted bool
		slow                      bool // the target works, instead of being down
	}{
		"route":                   {protocol: mqtt5, letters: deadLetters},
		"route with MQTT 3.1.1":   {protocol: mqtt311, letters: deadLetters},
		"route without a file":    {protocol: mqtt5},
		"route, while stopped":    {protocol: mqtt5, restarted: true},
		"session":                 {protocol: mqtt5, letters: deadLetters, removesSession: true},
		"session, working target": {protocol: mqtt5, letters: deadLetters, removesSession: true, slow: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const messages = 100
			b, l := mosquitto(t, defaultQueue), newLedger(t)
			target, drain := mqttAt(testmosquitto.FreeAddr(t)), "0s"
			if tt.slow {
				target, drain = mqttAt(b.Addr)+", publish_rate: 100", "30s"
			}
			source := fmt.Sprintf("{id: a, %s, %s},", mqttAt(b.Addr), tt.protocol)
			const text = "bridge: {drain_timeout: %s}\nsessions: [%s {id: b, %s}]\nroutes: [%s]"
			l.apply(text, drain, source, target, "{id: r, from: {session: a, topic: in}, to: {session: b, topic: out}, in_flight: 4, "+tt.letters+"}")
			until(t, "the source converges", func() bool { return l.Status().Sessions[0].Converged })
			l.fromMQTT(b.Addr, "in")
			l.watchMQTT(b.Addr, "out")
			l.send(messages)
			if tt.removesSession {
				source = ""
			}
			if tt.restarted {
				l.restart(run.Options{})
			}
			l.apply(text, drain, source, target, "")
			file := filepath.Join(l.dir, "dead.jsonl")
			if tt.letters == "" {
				file = filepath.Join(l.dir, "state", "removed-routes.jsonl")
				l.degrades(file)
			}
			until(t, "every message is forwarded or kept", func() bool {
				letters, _ := os.ReadFile(file) // absent until the first letter
				return tt.slow && len(l.arrivals()) == messages || !tt.slow && strings.Count(string(letters), `"route":"r"`) == messages
			})
			if loss := l.Status().Loss; tt.letters != "" && loss != "" {
				t.Error(loss)
			}
		})
	}
}

// That is how the warning about blocking routes tells users to separate them.
func TestIntegrationRouteMovesToANewSessionWithoutAGap(t *testing.T) {
	t.Parallel()
	b, l := mosquitto(t), newLedger(t)
	link := testmosquitto.NewProxy(t, b.Addr)
	const text = "sessions: [{id: a, %s}, {id: b, %s}, %s]\nroutes: [{id: r, from: {session: %s, topic: in}, to: {session: b, topic: out}}]"
	l.apply(text, durableAt(b.Addr, "a"), mqttAt(b.Addr), "", "a").connect()
	l.fromMQTT(b.Addr, "in")
	l.watchMQTT(b.Addr, "out")
	link.Pause(func() {
		l.apply(text, durableAt(b.Addr, "a"), mqttAt(b.Addr), "{id: own, "+durableAt(link.Addr, "own")+"}", "own")
		l.send(10)
	})
	until(t, "only the new route is left", func() bool { return len(l.Status().Routes) == 1 })
	l.balance(outcome{})
}

func TestIntegrationRevertedMoveKeepsItsSubscription(t *testing.T) {
	t.Parallel()
	b, l := mosquitto(t), newLedger(t)
	const text = "sessions: [{id: a, %s}, %s]\nroutes: [{id: r, from: {session: %s, topic: in}, to: {session: a, topic: out}}]"
	first := durableAt(b.Addr, "first")
	l.apply(text, first, "", "a").connect()
	l.applyOnTrial(fmt.Sprintf(text, first, "{id: own, "+durableAt(b.Addr, "own")+"}", "own"))
	l.connect()
	l.apply(text, first, "", "a").connect()
	l.stop()
	b.Await(t, 0, "DISCONNECT from first")
	if n := b.Count(0, "UNSUBSCRIBE from first"); n > 0 {
		t.Errorf("the subscription was interrupted %d times", n)
	}
}

// The broker keeps one queue for two routes with the same subscription, and it outlasts the one that leaves.
func TestIntegrationBlockedRouteLeavesASharedSubscription(t *testing.T) {
	t.Parallel()
	const (
		sessions = "bridge: {drain_timeout: 100ms}\nsessions: [{id: a, %s}, {id: b, %s}, {id: hook, kind: http, url: %q}%s]\n"
		healthy  = `routes: [{id: r, from: {session: a, topic: "in/#"}, to: {session: b, topic: out}}`
		webhook  = `, {id: web, from: {session: %s, topic: "in/#"}, to: {session: hook}, ` + deadLetters + `}`
	)
	for _, change := range []string{"moved", "removed", "removed on trial"} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			var repaired atomic.Bool
			a, b, l := mosquitto(t, defaultQueue), mosquitto(t), newLedger(t)
			hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if !repaired.Load() {
					w.WriteHeader(http.StatusServiceUnavailable)
					return
				}
				body, _ := io.ReadAll(r.Body) // a cut request counts as lost
				l.arrive(body)
			}))
			defer hook.Close()
			text := func(moreSessions, moreRoutes string) string {
				return fmt.Sprintf(sessions, durableAt(a.Addr, "a"), mqttAt(b.Addr), hook.URL, moreSessions) + healthy + moreRoutes + "]"
			}
			shared := text("", fmt.Sprintf(webhook, "a"))
			l.apply("%s", shared).connect()
			l.fromMQTT(a.Addr, "in/x")
			l.send(200)
			l.degrades("waits behind route web")

			switch change {
			case "moved":
				l.apply("%s", text(fmt.Sprintf(", {id: copy, %s}", durableAt(a.Addr, "copy")), fmt.Sprintf(webhook, "copy")))
			case "removed":
				l.apply("%s", text("", ""))
			default:
				l.applyOnTrial(text("", ""))
				l.send(5)
				l.apply("%s", shared)
				repaired.Store(true)
			}
			testwait.Eventually(t, "each message reaches the webhook or is a dead letter", func() error {
				kept := slices.Concat(l.arrivals(), l.letters())
				if lost := slices.DeleteFunc(slices.Clone(l.sent), func(id string) bool { return slices.Contains(kept, id) }); len(lost) > 0 {
					return fmt.Errorf("%d are missing", len(lost))
				}
				return nil
			})
		})
	}
}
