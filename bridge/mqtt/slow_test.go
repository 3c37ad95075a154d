package mqtt

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/test/support/memnet"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

// uplink is a broker behind a link of 32 kB/s, whose buffers hide an upload's progress.
type uplink struct {
	arrived atomic.Int32
	frozen  atomic.Bool
}

func (u *uplink) serve(c net.Conn) {
	defer c.Close()
	for r := bufio.NewReader(testmosquitto.Throttle(c, 32_000)); ; {
		first, body, _, err := whole(r)
		switch kind := first >> 4; {
		case err != nil:
			return
		case u.frozen.Load():
		case kind == packets.CONNECT:
			_, _ = c.Write([]byte{connack << 4, 3, 0, 0, 0})
		case kind == packets.PINGREQ:
			_, _ = c.Write([]byte{pingresp << 4, 0})
		case kind == publish:
			u.arrived.Add(1)
			if p, _, _ := readPublish(first, body); p.msg.QoS > 0 {
				_, _ = c.Write([]byte{puback << 4, 2, byte(p.id >> 8), byte(p.id)})
			}
		}
	}
}

func overUplink(t *testing.T, buffer int, keepAlive time.Duration) (*model, *uplink) {
	u, host := &uplink{}, memnet.New(buffer).Host("10.0.0.1")
	listener, err := host.Listen(":1883")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { <-time.After(time.Hour) }) // until the link is empty
	context.AfterFunc(t.Context(), func() { _ = listener.Close() })
	go func() {
		for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
			go u.serve(c)
		}
	}()
	m := newModel(t, document.MQTT5, false)
	m.doc.KeepAlive = keepAlive
	s := m.newSession()
	s.out.maxID = 1000
	s.dial = func(ctx context.Context) (net.Conn, error) { return host.DialContext(ctx, "tcp", "10.0.0.1:1883") }
	m.run(s)
	<-time.After(time.Second)
	return m, u
}

func TestSlowUplinkCarriesEachMessageOnce(t *testing.T) {
	for _, buffer := range []int{64 << 10, 8 << 20} {
		for name, tt := range map[string]struct {
			count, size, qos int
			keepAlive        time.Duration
		}{
			"3 MB":                 {1, 3_000_000, 1, document.DefaultKeepAlive},
			"3 MB, no keep-alive":  {1, 3_000_000, 1, 0},
			"80 of 50 kB":          {80, 50_000, 1, document.DefaultKeepAlive},
			"400 of 8 kB at QoS 0": {400, 8000, 0, document.DefaultKeepAlive},
		} {
			t.Run(fmt.Sprint(name, "/", buffer), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					m, u := overUplink(t, buffer, tt.keepAlive)
					for i := range tt.count {
						m.send(fmt.Sprint(i, strings.Repeat(" ", tt.size)), tt.qos, session.Outgoing{})
					}
					<-time.After(150 * time.Second)
					synctest.Wait()
					if s := m.session.Status(); int(u.arrived.Load()) != tt.count || len(m.results) != tt.count || s.Connects != 1 {
						t.Errorf("%d arrived and %d are confirmed; status is %+v", u.arrived.Load(), len(m.results), s)
					}
				})
			})
		}
	}
}

func TestSilentBrokerIsGivenUp(t *testing.T) {
	for name, tt := range map[string]struct {
		count int
		limit time.Duration
	}{"idle": {0, 48 * time.Second}, "64 messages of 50 kB": {64, 80 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, u := overUplink(t, 8<<20, document.DefaultKeepAlive)
				u.frozen.Store(true)
				for i := range tt.count {
					m.send(fmt.Sprint(i, strings.Repeat(" ", 50_000)), 1, session.Outgoing{})
				}
				<-time.After(tt.limit)
				if s := m.session.Status(); s.Converged {
					t.Errorf("status is %+v", s)
				}
			})
		})
	}
}

func TestBacklogDrainsUnderQuota(t *testing.T) {
	for _, rate := range []int{100, 0} {
		synctest.Test(t, func(t *testing.T) {
			m := newModel(t, document.MQTT5, false)
			m.doc.PublishRate, m.window = rate, 100
			s := m.newSession()
			s.out.maxID = 255
			m.run(s)
			var passed []time.Time
			dropped := 0
			m.intercept = func(packet) bool {
				if n := len(passed); n >= 100 && time.Since(passed[n-100]) < time.Second {
					dropped++
					return true
				}
				passed = append(passed, time.Now())
				return false
			}
			for i := range 1000 {
				m.send(fmt.Sprint(i), 1, session.Outgoing{})
			}
			m.pass(11 * time.Second)
			for i := 0; i < 60 && rate == 0 && len(m.results) < 1000; i++ { // each excess costs a reconnect
				m.pass(10 * time.Second)
			}
			if len(m.forwarded) != 1000 || len(m.results) != 1000 || (dropped == 0) != (rate > 0) {
				t.Errorf("publish_rate %d: %d arrived, %d are confirmed, %d were dropped", rate, len(m.forwarded), len(m.results), dropped)
			}
		})
	}
}

func TestDurableTargetStartsUnderConnectionQuota(t *testing.T) {
	for _, protocol := range []document.Protocol{document.MQTT5, document.MQTT311} {
		for _, interval := range []time.Duration{0, time.Second} {
			synctest.Test(t, func(t *testing.T) {
				m := newModel(t, protocol, true)
				m.persistent, m.doc.ConnectInterval = true, interval
				m.unreleased[1] = "inherited"
				var last time.Time
				refused := 0
				m.greet = func(byte) bool {
					early := time.Since(last) < time.Second
					if last = time.Now(); early {
						refused++
						m.reset()
					}
					return early
				}
				s := m.newSession()
				s.cfg.Backoff = session.DefaultBackoff
				m.run(s)
				m.send("new", 1, session.Outgoing{})
				m.pass(20 * time.Second)
				if strings.Join(m.forwarded, " ") != "new" || !m.persistent || (refused == 0) != (interval > 0) {
					t.Errorf("%s, connect_interval %s: forwarded %v after %d refusals", protocol, interval, m.forwarded, refused)
				}
			})
		}
	}
}
