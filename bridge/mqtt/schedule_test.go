package mqtt

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

var onlySeed = flag.Uint64("mqtt.seed", 0, "run only this schedule")

// faults selects what a schedule may do besides sending, reading and serving packets.
type faults struct{ link, restart, handOver, source, smallWindow bool }

// TestSchedules checks, over seeded orderings of events, that a confirmed message was forwarded,
// that every message is eventually confirmed, and that messages first arrive in order.
func TestSchedules(t *testing.T) {
	first, last := uint64(1), uint64(50)
	if *onlySeed != 0 {
		first, last = *onlySeed, *onlySeed
	} else if os.Getenv("GUARDYN_TEST_SOAK") != "" {
		last = 2000
	}
	for name, f := range map[string]faults{
		"write failure":     {link: true},
		"small window":      {smallWindow: true},
		"restart":           {restart: true},
		"hand-over":         {handOver: true},
		"source and target": {restart: true, handOver: true, source: true},
		"all, target only":  {link: true, restart: true, handOver: true, smallWindow: true},
		"all":               {link: true, restart: true, handOver: true, smallWindow: true, source: true},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := first; seed <= last; seed++ {
				synctest.Test(t, func(t *testing.T) { runSchedule(t, seed, f) })
			}
		})
	}
}

func runSchedule(t *testing.T, seed uint64, f faults) {
	random := rand.New(rand.NewPCG(seed, 0))
	protocol := []document.Protocol{document.MQTT5, document.MQTT311}[seed%2]
	m := newModel(t, protocol, f.source || random.IntN(4) > 0)
	m.source, m.window = f.source, 20
	m.leaky = protocol == document.MQTT311 && seed%4 == 1
	if f.smallWindow {
		m.window = 1 + random.IntN(3)
	}
	if random.IntN(2) == 0 {
		m.doc.QoS2Window = m.window
	}
	levels := [][]int{{1}, {2}, {2}, {1, 2}}[random.IntN(4)]
	send := func(payload string) {
		m.send(payload, levels[random.IntN(len(levels))], session.Outgoing{NoDeadLetter: true})
	}
	var sent, offered []string
	for i := 0; f.source && i < 40; i++ {
		offered = append(offered, fmt.Sprint(i))
		m.persistent, m.offers = true, append(m.offers, offer{payload: offered[i]})
	}
	// The source broker redelivers unconfirmed messages to the session's next owner.
	switchTo := func(s *Session) {
		m.run(s)
		for _, payload := range sent {
			if _, done := m.results[payload]; !done {
				send(payload)
			}
		}
	}
	checked := map[string]bool{}
	check := func() {
		if len(checked) == len(m.results) {
			return
		}
		for payload, err := range m.results {
			if !checked[payload] && (err != nil || !slices.Contains(m.forwarded, payload)) {
				t.Fatalf("-mqtt.seed=%d: %s was lost, with result %v", seed, payload, err)
			}
			checked[payload] = true
		}
	}
	standby := m.newSession()
	m.run(m.newSession())
	for range 800 {
		switch n := random.IntN(200); {
		case n < 1 && f.restart:
			switchTo(m.newSession())
		case n < 2 && f.handOver:
			previous := m.session
			switchTo(standby)
			standby = previous
		case n < 4 && f.link:
			m.reset()
		case n < 7 && f.link && m.conn != nil:
			_ = m.conn.Close() // the next write fails
		case n < 35 && len(sent)-len(m.results) < 8:
			sent = append(sent, fmt.Sprint("m", len(sent)))
			send(sent[len(sent)-1])
		case n < 60:
			m.tick()
		case n < 130:
			m.serve()
		default:
			m.read()
		}
		check()
	}
	m.settle()
	check()
	if len(m.results) != len(sent) || len(m.unreleased) > 0 {
		t.Fatalf("-mqtt.seed=%d: confirmed %d of %d; unreleased: %v", seed, len(m.results), len(sent), m.unreleased)
	}
	// MQTT orders messages only within one QoS level.
	if got := firstArrivals(m.forwarded); len(levels) == 1 && !slices.Equal(got, sent) {
		t.Fatalf("-mqtt.seed=%d: forwarded out of order: %v", seed, got)
	}
	if got := firstArrivals(m.taken); !slices.Equal(got, offered) {
		t.Fatalf("-mqtt.seed=%d: received %v, want %v", seed, got, offered)
	}
}
