package memnet_test

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/memnet"
)

// connect returns both ends of a connection from a to b.
func connect(t *testing.T, a, b *memnet.Host) (client, server net.Conn) {
	t.Helper()
	l, err := b.Listen(":0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = a.DialContext(t.Context(), "tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	return client, server
}

func TestWriteBlocksOnAFullBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := memnet.New(4).Host("127.0.0.1")
		client, server := connect(t, h, h)
		client.SetWriteDeadline(time.Now().Add(time.Minute))
		if n, err := io.WriteString(client, "abcdef"); n != 4 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("wrote %d bytes, %v; want 4 and a timeout", n, err)
		}
		client.Close()
		if got, err := io.ReadAll(server); string(got) != "abcd" || err != nil {
			t.Errorf("read %q, %v", got, err)
		}
		if _, err := io.WriteString(server, "x"); !errors.Is(err, syscall.EPIPE) {
			t.Errorf("write to a closed peer: %v", err)
		}
	})
}

func TestDisconnectDelaysData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(64)
		a, b := n.Host("127.0.0.1"), n.Host("127.0.0.2")
		client, server := connect(t, a, b)
		a.Disconnect(b)
		io.WriteString(client, "late")
		client.Close()
		start := time.Now()
		time.AfterFunc(time.Hour, func() { b.Reconnect(a) })
		if got, err := io.ReadAll(server); string(got) != "late" || err != nil || time.Since(start) != time.Hour {
			t.Errorf("read %q, %v after %s", got, err, time.Since(start))
		}
	})
}

func TestDialErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(64)
		h := n.Host("127.0.0.1")
		h.Disconnect(n.Host("127.0.0.2"))
		for address, want := range map[string]error{
			"127.0.0.1:1": syscall.ECONNREFUSED, "127.0.0.2:1": context.DeadlineExceeded, "127.0.0.3:1": context.DeadlineExceeded,
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			if _, err := h.DialContext(ctx, "tcp", address); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", address, err, want)
			}
			cancel()
		}
	})
}
