package mqtt

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/bridge/topic"
)

func TestFullWindowIsToldFromAQuietSource(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		interval time.Duration
		round    int // messages between pauses of a minute
		unacked  int
		silence  time.Duration
		full     bool
	}{
		"busy":                     {4 * ms, 400, 32, time.Second, true},
		"busy after a pause":       {4 * ms, 40, 32, time.Second, true},
		"busy, unusual window":     {4 * ms, 400, 5, 1100 * ms, true},
		"moderate":                 {40 * ms, 400, 32, 1200 * ms, true},
		"moderate, unusual window": {40 * ms, 400, 37, 11 * time.Second, true},
		"quiet":                    {2 * time.Second, 400, 10, 20 * time.Second, false},
		"rounds of sensors":        {ms, 40, 37, 2 * time.Minute, false},
		"nothing is held":          {4 * ms, 400, 0, time.Hour, false},
	} {
		now := time.Now()
		var a arrivals
		for i := range 400 {
			if i%tt.round == 0 {
				now = now.Add(time.Minute)
			}
			now = now.Add(tt.interval)
			a.add(now)
		}
		if got := a.suggestFullWindow(tt.unacked, now.Add(tt.silence)); got != tt.full {
			t.Errorf("%s: full = %t", name, got)
		}
	}
}

func TestSessionWithFullMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t, document.MQTT311, true)
		s := m.newSession()
		s.cfg.IsTarget = func() bool { return false }
		s.cfg.MemoryShare = func() int { return 1 }
		subscribe := func(name string) {
			filter, _ := topic.ParseFilter(topic.MQTT, name)
			s.Subscribe(name, session.Subscription{Filter: filter, QoS: 2}, func(*session.Delivery) {})
		}
		subscribe("in")
		ctx, cancel := context.WithCancel(t.Context())
		m.session = s
		go s.Run(ctx)
		m.settle()
		m.reply(publish<<4|2, 0, 2, 'i', 'n', 0, 1, 'x')
		m.read()
		subscribe("more")
		<-time.After(time.Minute)
		if b := s.Backlog(); b.WindowFull != time.Minute || b.MemoryFull != time.Minute {
			t.Errorf("the backlog is %+v", b)
		}
		if detail := s.Status().Detail; !strings.Contains(detail, "behind the session's backlog") {
			t.Errorf("the detail is %q", detail)
		}

		cancel()
		synctest.Wait()
		close(m.conn.reads)
		synctest.Wait()
		if state := s.Status().State; state != bridge.Stopping {
			t.Errorf("after the broker has closed the connection, the session is %s", state)
		}
	})
}

func TestPlannedReconnectsDoNotDisableSecondConnections(t *testing.T) {
	s := newModel(t, document.MQTT311, true).newSession()
	s.dial = func(context.Context) (net.Conn, error) {
		s.leave(s.link)
		s.link.close()
		return nil, net.ErrClosed
	}
	for range maxDisplacements + 1 {
		s.link = newLink(new(modelConn), 1, 0)
		if _, err := s.ReadRetained(t.Context(), nil); !errors.Is(err, net.ErrClosed) {
			t.Fatalf("it has not tried to connect: %v", err)
		}
	}
}
