package nats_test

import (
	"bytes"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// subscriptionBreaker misdirects the subscriptions that a client writes.
type subscriptionBreaker struct{ io.Writer }

func (w subscriptionBreaker) Write(p []byte) (int, error) {
	return w.Writer.Write(bytes.ReplaceAll(p, []byte("SUB _INBOX"), []byte("SUB _OTHER")))
}

// deafOnce returns the URL of a proxy whose first connection receives no responses except pongs.
func (w *world) deafOnce() string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = l.Close() })
	go func() {
		for first := true; ; first = false {
			client, err := l.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", strings.TrimPrefix(w.url(), "nats://"))
			if err != nil {
				return
			}
			var up io.Writer = server
			if first {
				up = subscriptionBreaker{server}
			}
			go func() { _, _ = io.Copy(up, client); _ = server.Close() }()
			go func() { _, _ = io.Copy(client, server); _ = client.Close() }()
		}
	}()
	return "nats://" + l.Addr().String()
}

func TestConnectionWithoutResponsesIsReplaced(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	s := w.sessionOf(document.Session{ID: "s", Kind: document.NATS, URL: w.deafOnce(), PublishRate: 50}, session.Config{})
	s.SetUnansweredTimeout(0)
	w.run(s)
	var confirmed atomic.Int32
	for range 3 {
		s.Send(&session.Outgoing{Message: session.Message{Topic: "out.x"}, Done: func(err error) {
			if err != nil {
				t.Error(err)
			}
			confirmed.Add(1)
		}})
	}
	testwait.Until(t, "the messages are confirmed", func() bool { return confirmed.Load() == 3 })
}
