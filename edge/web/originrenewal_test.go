package web

import (
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/guardyn-edge/guardyn/zone"
)

// serviceRelay chooses a backend for each connection, as a Kubernetes Service does.
type serviceRelay struct {
	net.Listener
	backend  atomic.Value // an IP address
	accepted atomic.Int64
	isFull   atomic.Bool // it closes the next connection at once
}

const serviceIP = "127.0.1.9"

// withService runs f for a relay to 127.0.1.1, which the site reaches by name, and then by address.
func withService(t *testing.T, f func(*testing.T, *namedNode, *serviceRelay)) {
	for _, origin := range []string{namedOrigin, serviceIP + ":3000"} {
		withNamedOrigin(t, serviceIP, func(t *testing.T, n *namedNode) {
			n.publish(site(origin, scheme(n.scheme)))
			l, err := n.net.Host(serviceIP).Listen(serviceIP + ":3000")
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			relay := &serviceRelay{Listener: l}
			relay.backend.Store("127.0.1.1")
			go relay.serve(n)
			f(t, n, relay)
		})
	}
}

func (r *serviceRelay) serve(n *namedNode) {
	forward := func(to, from net.Conn) {
		io.Copy(to, from)
		to.Close()
	}
	for {
		front, err := r.Accept()
		if err != nil {
			return
		}
		r.accepted.Add(1)
		if r.isFull.Swap(false) {
			front.Close()
			continue
		}
		back, err := n.host.DialContext(n.t.Context(), "tcp", r.backend.Load().(string)+":3000")
		if err != nil {
			n.t.Error(err)
			return
		}
		go forward(front, back)
		go forward(back, front)
	}
}

// post sends a request that the node must not repeat, so no retry hides a failure.
func (n *namedNode) post(path string) reply {
	request := "POST " + path + " HTTP/1.1\r\nHost: www.example.com\r\nConnection: close\r\nContent-Length: 2\r\n\r\nhi"
	return readReplies(n.t, n.send(request))[0]
}

// expectFor requires the server to respond to one request a second.
func (n *namedNode) expectFor(d time.Duration, server string) {
	n.t.Helper()
	for second := range int(d.Seconds()) {
		if got := n.post("/"); got.body != server {
			n.t.Fatalf("after %d s: got %d %.20q, want server %s", second, got.status, got.body, server)
		}
		time.Sleep(time.Second)
	}
}

func TestTrafficLeavesADroppedBackend(t *testing.T) {
	slow := func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		time.Sleep(time.Second)
		if r.URL.Path == "/stream" {
			w.(http.Flusher).Flush()
			time.Sleep(3 * time.Minute)
		}
	}
	withService(t, func(t *testing.T, n *namedNode, relay *serviceRelay) {
		dropped := n.serve("127.0.1.1", slow)
		n.serve("127.0.1.2", slow)
		start := time.Now()
		var visitors sync.WaitGroup
		visitors.Go(func() {
			if got := n.post("/stream"); got.body != "1" {
				t.Errorf("the stream got %+v", got)
			}
		})
		for i := range 4 {
			visitors.Go(func() {
				// A request may use an old connection while another renews it, so no two arrive at once later.
				n.post("/")
				time.Sleep(time.Duration(i+1) * 100 * time.Millisecond)
				for time.Since(start) < 190*time.Second {
					sent := time.Since(start)
					got := n.post("/")
					if got.status != http.StatusOK || (sent > 70*time.Second && got.body != "2") {
						t.Errorf("after %s: got %d %.20q", sent, got.status, got.body)
						return
					}
				}
			})
		}
		synctest.Wait()
		relay.backend.Store("127.0.1.2")
		visitors.Wait()
		if n.scheme == zone.SchemeHTTP {
			time.Sleep(95 * time.Second) // no request may have come across the idle connection of the stream
		}
		synctest.Wait()
		if open := dropped.open.Load(); open != 0 {
			t.Errorf("%d connections to the dropped backend are open", open)
		}
		if got := relay.accepted.Load(); got > 20 {
			t.Errorf("five visitors needed %d connections in three minutes", got)
		}
	})
}

func TestConnectionThatCannotBeRenewedStaysInUse(t *testing.T) {
	withService(t, func(_ *testing.T, n *namedNode, relay *serviceRelay) {
		n.serve("127.0.1.1")
		n.expectFor(time.Second, "1")
		relay.Close()
		n.expectFor(100*time.Second, "1")
		n.serve(serviceIP)
		time.Sleep(15 * time.Second)
		n.expectFor(time.Second, "9")
	})
}

func TestRenewalAtAnOriginsLimitFailsNoRead(t *testing.T) {
	withService(t, func(t *testing.T, n *namedNode, relay *serviceRelay) {
		n.serve("127.0.1.1")
		n.expectFor(time.Second, "1")
		relay.isFull.Store(true)
		time.Sleep(75 * time.Second)
		got := readReplies(t, n.send("GET / HTTP/1.1\r\nHost: www.example.com\r\nConnection: close\r\n\r\n"))[0]
		if got.body != "1" || relay.isFull.Load() {
			t.Errorf("over %s: got %+v after %d connections", n.scheme, got, relay.accepted.Load())
		}
	})
}

// The node may notice the end of a new connection before, during or after its first request. The
// repetitions reach each of those orders.
func TestConnectionThatClosesAtOnceIsNotReused(t *testing.T) {
	withService(t, func(_ *testing.T, n *namedNode, relay *serviceRelay) {
		n.serve("127.0.1.1")
		for range 100 {
			relay.isFull.Store(true)
			n.post("/") // it fails, and must not be repeated
			n.expectFor(time.Second, "1")
			time.Sleep(100 * time.Second) // the idle connection expires
		}
	})
}

func TestPinnedConnectionIsNotRenewed(t *testing.T) {
	withService(t, func(t *testing.T, n *namedNode, relay *serviceRelay) {
		n.serve("127.0.1.1")
		const request = "GET / HTTP/1.1\r\nHost: www.example.com\r\nAuthorization: NTLM alice\r\n"
		visitor := n.send(request + "\r\n")
		for _, end := range []string{"\r\n", "\r\n", "Connection: close\r\n\r\n"} {
			time.Sleep(40 * time.Second)
			io.WriteString(visitor, request+end)
		}
		replies := readReplies(t, visitor)
		if len(replies) != 4 || replies[3].body != "1" || relay.accepted.Load() != 1 {
			t.Errorf("got %+v over %d connections", replies, relay.accepted.Load())
		}
	})
}

func TestGRPCStreamOutlivesRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startMemoryNode(t, 1<<16)
		n.serveGRPC()
		conn := n.dialGRPC()
		stream := n.startCall(conn, "Echo")
		for range 5 {
			sendMessages(stream, 1, 100)
			time.Sleep(40 * time.Second)
			if code := invoke(t, conn, "Once", time.Second); code != codes.OK {
				t.Errorf("got %s", code)
			}
		}
		stream.CloseSend()
		wantGRPC(t, stream, 5, codes.OK)
	})
}
