package nats

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/test/support/memnet"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

// uplink is a server behind a link of 32 kB/s. Its stream confirms every message.
type uplink struct {
	arrived, confirmed atomic.Int32
	frozen             atomic.Bool
}

func (u *uplink) serve(c net.Conn) {
	defer c.Close()
	fmt.Fprint(c, `INFO {"proto": 1, "headers": true, "max_payload": 8000000}`+"\r\n")
	var subscription string
	for r := bufio.NewReader(testmosquitto.Throttle(c, 32_000)); ; {
		line, err := r.ReadString('\n')
		switch f := strings.Fields(line); {
		case err != nil || u.frozen.Load() && f[0] == "CONNECT":
			return
		case f[0] == "PING" && !u.frozen.Load():
			fmt.Fprint(c, "PONG\r\n")
		case f[0] == "SUB":
			subscription = f[2]
		case f[0] == "PUB", f[0] == "HPUB":
			size, _ := strconv.Atoi(f[len(f)-1])
			if _, err := r.Discard(size + 2); err != nil {
				return
			}
			u.arrived.Add(1)
			if ack := `{"stream": "OUT", "seq": 1}`; subscription != "" && !u.frozen.Load() {
				fmt.Fprintf(c, "MSG %s %s %d\r\n%s\r\n", f[2], subscription, len(ack), ack)
			}
		}
	}
}

// send starts a session and gives it messages. The network's buffers hide the whole upload.
func (u *uplink) send(t *testing.T, core bool, count, size int) *Session {
	host := memnet.New(8 << 20).Host("10.0.0.1")
	listener, err := host.Listen(":4222")
	if err != nil {
		t.Fatal(err)
	}
	s, err := New(session.Config{
		Session: document.Session{Kind: document.NATS, URL: "nats://10.0.0.1:4222", Core: core}, Log: slog.New(slog.DiscardHandler), Now: time.Now,
	})
	if err != nil {
		t.Fatal(err)
	}
	s.out.streams.subjects = []string{"out"}
	s.dial = func(ctx context.Context, address string, _ time.Duration) (net.Conn, error) {
		return host.DialContext(ctx, "tcp", address)
	}
	var work sync.WaitGroup
	work.Go(func() {
		for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
			work.Go(func() { u.serve(c) })
		}
	})
	work.Go(func() { s.Run(t.Context()); _ = listener.Close() })
	t.Cleanup(work.Wait)
	for range count {
		s.Send(&session.Outgoing{Message: session.Message{Topic: "out", Payload: make([]byte, size)}, Done: func(err error) {
			if err == nil {
				u.confirmed.Add(1)
			}
		}})
	}
	return s
}

func TestSlowUplinkCarriesEachMessageOnce(t *testing.T) {
	for _, core := range []bool{false, true} {
		for count, size := range map[int32]int{1: 3_000_000, 80: 50_000} {
			synctest.Test(t, func(t *testing.T) {
				u := &uplink{}
				s := u.send(t, core, int(count), size)
				if <-time.After(time.Minute); !core && u.confirmed.Load() < u.arrived.Load()-1 {
					t.Errorf("%d arrived, but only %d are confirmed", u.arrived.Load(), u.confirmed.Load())
				}
				<-time.After(3 * time.Minute)
				if u.arrived.Load() != count || u.confirmed.Load() != count || s.Status().Connects != 1 {
					t.Errorf("core %v: of %d, %d arrived and %d are confirmed; status is %+v", core, count, u.arrived.Load(), u.confirmed.Load(), s.Status())
				}
			})
		}
	}
}

func TestSilentServerIsGivenUp(t *testing.T) {
	for count, limit := range map[int]time.Duration{0: 50 * time.Second, 64: 100 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			u := &uplink{}
			s := u.send(t, false, count, 50_000)
			<-time.After(time.Second)
			u.frozen.Store(true)
			if <-time.After(limit); s.Status().Converged {
				t.Errorf("%d messages: status is %+v", count, s.Status())
			}
		})
	}
}

func TestConnectInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := New(session.Config{
			Session: document.Session{Kind: document.NATS, URL: "nats://a:4222", FailoverURLs: "nats://b:4222", ConnectInterval: 20 * time.Second},
			Log:     slog.New(slog.DiscardHandler), Now: time.Now,
		})
		if err != nil {
			t.Fatal(err)
		}
		attempts := 0
		s.dial = func(context.Context, string, time.Duration) (net.Conn, error) {
			attempts++
			return nil, net.ErrClosed
		}
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()
		if s.Run(ctx); attempts != 5 {
			t.Errorf("%d attempts in 90 seconds, want 5", attempts)
		}
	})
}
