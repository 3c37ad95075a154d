package delivery

import (
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

// The bridge knows only the first server, and uses its default back-off. The logged pause includes
// the time during which the test's own client cannot publish.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	servers := startCluster(t, "jetstream {}", true)
	js := dialNATS(t, servers[2].addr)
	createStream(t, js, "in", 3)
	l := newLedger(t)
	l.Runner = run.New(run.Options{})
	l.fromStream(js, "in.x")
	l.watchStream(createStream(t, js, "out", 3), "out.x")
	l.forward(natsAt(servers[0].addr), natsAt(servers[0].addr), "topic: in.x", "topic: out.x").connect()
	burst := 2
	if os.Getenv("GUARDYN_TEST_SOAK") != "" {
		burst = 64
	}
	underTraffic := func(what string, done func() bool) {
		until(t, what, func() bool {
			var publishers sync.WaitGroup
			for range burst {
				id := l.next()
				publishers.Go(func() { l.publish(id) })
			}
			publishers.Wait()
			return done()
		})
	}
	flows := func() {
		n := len(l.arrivals())
		underTraffic("messages flow", func() bool { return len(l.arrivals()) > n+20 })
	}
	for _, s := range servers {
		flows()
		stopped := make(chan bool, 1)
		go func() { s.LameDuckShutdown(); s.WaitForShutdown(); stopped <- true }()
		underTraffic("the server stops", func() bool { return len(stopped) > 0 })
		<-stopped
		flows()
		s.start(t)
		underTraffic("the server catches up", func() bool { return s.NumRemotes() == 2 && s.Healthz(&server.HealthzOptions{}).Error == "" })
	}
	l.balance(outcome{})
	t.Logf("%d messages, %d duplicates, longest pause %s", len(l.sent), len(l.arrivals())-len(l.sent), time.Duration(l.pause.Load()).Round(time.Millisecond))
}

func TestNATSFailoverURLs(t *testing.T) {
	s := startNATS(t, "jetstream {}")
	proxy := testmosquitto.NewProxy(t, s.addr)
	l, _ := betweenStreams(t, s)
	at := fmt.Sprintf(`%s, failover_urls: ["nats://%s", "nats://%s"]`, natsAt(testmosquitto.FreeAddr(t)), proxy.Addr, s.addr)
	l.forward(at, at, "topic: in.x", "topic: out.x").connect()
	l.send(10)
	l.balance(outcome{})
	proxy.Pause(func() {
		l.send(10)
		proxy.Refuse(true)
		proxy.Reset()
	})
	l.send(10)
	l.balance(outcome{})
	l.checkOrder()
}
