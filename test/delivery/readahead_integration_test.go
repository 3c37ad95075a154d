//go:build integration

package delivery

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

// The broker has no statistics, so nothing could refute a false report of a loss.
func TestIntegrationHeldMessageLosesNoOthers(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ share, target string }{
		"source":  {"", "b"},
		"shared":  {"share: g", "b"},
		"two-way": {"", "a"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, l, log := mosquitto(t, "max_queued_messages 1000", "sys_interval 0"), newLedger(t), new(logFile)
			l.restart(run.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
			text := fmt.Sprintf("sessions: [{id: a, %s}, {id: b, %s}]\n"+
				"routes: [{id: r, from: {session: a, topic: in, %s}, to: {session: %s, topic: out}, %s}]",
				durableAt(b.Addr, "a"), mqttAt(b.Addr), tt.share, tt.target, deadLetters)
			l.apply("%s", text).connect()
			l.fromMQTT(b.Addr, "in")
			l.watchMQTT(b.Addr, "out")
			l.applyOnTrial(strings.Replace(text, "id: r", `id: r, filter: "text != 'm0' || payload.c"`, 1))
			l.send(1500)
			l.Confirm()
			l.balance(outcome{deadLetters: 1})
			l.stop() // this reports a suspicion that is still open
			if !slices.Equal(l.arrivals(), l.sent[1:]) || log.has(possibleLoss) {
				t.Error("messages were repeated or reordered, or a loss was reported")
			}
		})
	}
}

func TestIntegrationReadAheadIsBoundedInBytes(t *testing.T) {
	t.Parallel()
	for name, back := range map[string]string{
		"source":  "",
		"two-way": "{id: s, from: {session: b, topic: command}, to: {session: a, topic: back}}",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const messages, size, fitting = 140, 256 << 10, 128
			a, b, l := mosquitto(t, defaultQueue), mosquitto(t), newLedger(t)
			source, link := testmosquitto.NewProxy(t, a.Addr), testmosquitto.NewProxy(t, b.Addr)
			l.apply(`sessions: [{id: a, %s, keep_alive: 4s}, {id: b, %s}]
routes: [{id: count, from: {session: a, topic: in}, filter: "false", to: {session: b, topic: none}, in_flight: 1},
  {id: r, from: {session: a, topic: in}, to: {session: b, topic: out}}, %s]`, durableAt(source.Addr, "a"), mqttAt(link.Addr), back).connect()
			l.fromMQTT(a.Addr, "in")
			l.watchMQTT(b.Addr, "out")
			link.Refuse(true)
			link.Cut()
			for range messages {
				l.publish(l.next() + strings.Repeat(" ", size))
			}
			until(t, "the memory is full", func() bool { return l.route().Taken >= fitting })
			mark := a.Mark()
			until(t, "a keep-alive period passes", func() bool { return a.Count(mark, "PINGREQ from a") >= 3 })
			if read, connects := l.route().Taken, l.Status().Sessions[0].Connects; read != fitting || connects != 1 {
				t.Errorf("the session has read %d messages, and connected %d times", read, connects)
			}
			source.Refuse(true)
			link.Refuse(false)
			if back != "" {
				a.Await(t, mark, "DISCONNECT from a")
				if s := l.Status().Sessions[0]; !s.Converged {
					t.Errorf("the planned reconnect would fail a trial: %s", s.Detail)
				}
			}
			source.Refuse(false)
			l.balance(outcome{})
			l.checkOrder()
			l.checkOnce()
		})
	}
}

func TestIntegrationOverflowBelowTheAssumedLimit(t *testing.T) {
	t.Parallel()
	a, b, l := mosquitto(t, defaultQueue, "max_queued_bytes 100"), mosquitto(t), newLedger(t)
	l.fromMQTT(a.Addr, "in")
	l.watchMQTT(b.Addr, "out")
	l.forward(durableAt(a.Addr, "a"), mqttAt(b.Addr), "topic: in", "topic: out").connect()
	l.restart(run.Options{})
	l.send(100)
	l.forward(durableAt(a.Addr, "a"), mqttAt(b.Addr), "topic: in", "topic: out").connect()
	l.degrades(fmt.Sprintf("has dropped %d messages", l.catchUp()))
}

func TestIntegrationNewClientIDIsReported(t *testing.T) {
	t.Parallel()
	b, l := mosquitto(t), newLedger(t)
	const text = "sessions: [{id: a, %s}]\nroutes: [{id: r, from: {session: a, topic: in}, to: {session: a, topic: out}}]"
	l.apply(text, durableAt(b.Addr, "first")).connect()
	next, err := document.Parse(fmt.Appendf(nil, text, durableAt(b.Addr, "second")))
	check(t, err)
	if found := l.Check(t.Context(), next, bridge.ForPlan, ""); len(found.Problems) != 1 {
		t.Errorf("the plan has the problems %q", found.Problems)
	}
	l.apply("%s", next.Canonical())
	l.degrades("published during the change can be lost")
}

func TestIntegrationReplacedValuesOfABucketAreNoLoss(t *testing.T) {
	t.Parallel()
	s, b, l := startNATS(t, "jetstream {}"), mosquitto(t), newLedger(t)
	js := dialNATS(t, s.addr)
	_, err := js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "state"})
	check(t, err)
	l.fromStream(js, "$KV.state.key")
	for range 2 {
		l.restart(run.Options{})
		l.send(20)
		l.forward(natsAt(s.addr), mqttAt(b.Addr), `topic: "$KV.state.>"`, "topic: out").connect()
		until(t, "the last value arrives", func() bool { return l.route().Delivered > 0 })
	}
	if problems := l.problems(); problems != "" {
		t.Error(problems)
	}
}
