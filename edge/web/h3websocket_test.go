package web

import (
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"github.com/quic-go/quic-go/testutils/simnet"

	"github.com/guardyn-edge/guardyn/zone"
)

// webSocketOrigin completes the handshake of RFC 6455 §4.2, sends "first ", and then runs talk.
// It responds to /page and /wrong as their names say.
func webSocketOrigin(talk func(net.Conn)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		key := r.Header.Get("Sec-WebSocket-Key")
		nonce, _ := base64.StdEncoding.DecodeString(key)
		isUpgrade := r.Header.Get("Upgrade") == "websocket" && r.Header.Get("Connection") == "Upgrade"
		switch {
		case r.URL.Path == "/page":
			sayHello(w, r)
			return
		case r.Method != http.MethodGet || r.ContentLength != 0 || !isUpgrade || len(nonce) != 16:
			w.WriteHeader(http.StatusBadRequest)
			return
		case r.URL.Path == "/wrong":
			key = "another"
		}
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer conn.Close()
		sum := sha1.Sum([]byte(key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
		fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
			"Sec-WebSocket-Accept: %s\r\nSec-WebSocket-Protocol: %s\r\nX-Target: %s\r\n\r\nfirst ",
			base64.StdEncoding.EncodeToString(sum[:]), r.Header.Get("Sec-WebSocket-Protocol"), r.RequestURI)
		talk(conn)
	}
}

func echoBytes(c net.Conn) { io.Copy(c, c) }

// extendedConnect sends a request of RFC 9220, with pairs of header names and values.
func (n *quicNode) extendedConnect(c *http3.ClientConn, protocol, target string, header ...string) (*http3.RequestStream, *http.Response) {
	n.t.Helper()
	u, err := url.Parse(quicURL + target)
	if err != nil {
		n.t.Fatal(err)
	}
	r := &http.Request{Method: http.MethodConnect, Proto: protocol, Host: quicHost, URL: u, Header: http.Header{"Sec-Websocket-Version": {"13"}}}
	for i := 0; i < len(header); i += 2 {
		r.Header.Add(header[i], header[i+1])
	}
	stream, err := c.OpenRequestStream(n.t.Context())
	if err != nil {
		n.t.Fatal(err)
	}
	if err := stream.SendRequestHeader(r); err != nil {
		n.t.Fatal(err)
	}
	res, err := stream.ReadResponse()
	if err != nil {
		n.t.Fatal(err)
	}
	return stream, res
}

func (n *quicNode) openWebSocket(c *http3.ClientConn, target string, want int, header ...string) *http3.RequestStream {
	n.t.Helper()
	stream, res := n.extendedConnect(c, "websocket", target, header...)
	if res.StatusCode != want {
		n.t.Fatalf("a WebSocket for %s got %d, want %d", target, res.StatusCode, want)
	}
	return stream
}

func (n *quicNode) wantTunnels(want int) {
	n.t.Helper()
	settle()
	if got := n.Metrics().Tunnels; int(got) != want {
		n.t.Errorf("%d tunnels are open, want %d", got, want)
	}
}

func TestHTTP3RelaysWebSockets(t *testing.T) {
	var log logBuffer
	testQUIC(t, webSocketOrigin(echoBytes), func(t *testing.T, n *quicNode) {
		n.publishSite(rule(zone.PhaseTransformResponse, `http.version == "3"`, zone.ActionSetHeader, zone.Parameters{Name: "X-Rule", Value: "1"}))
		c, _ := n.connect()
		stream, res := n.extendedConnect(c, "websocket", "/chat?room=1", "Sec-WebSocket-Protocol", "chat")
		h := res.Header
		if res.StatusCode != 200 || h.Get("X-Target") != "/chat?room=1" || h.Get("Sec-WebSocket-Protocol") != "chat" || h.Get("X-Rule") != "1" {
			t.Fatalf("got %d and %v", res.StatusCode, h)
		}
		if h["Sec-Websocket-Accept"] != nil {
			t.Errorf("the client got the reply to the node's key: %v", h)
		}
		synctest.Sleep(4 * time.Minute) // longer than a connection may be idle
		if got := n.do(c, "GET", quicURL+"/page", nil); got.body != "hello" {
			t.Errorf("a request beside the WebSocket got %+v", got)
		}
		message := strings.Repeat("0123456789", 200_000) // more than the first windows
		go func() {
			io.WriteString(stream, message)
			stream.Close()
		}()
		if got, err := io.ReadAll(stream); err != nil || string(got) != "first "+message {
			t.Errorf("received %d bytes, and %v", len(got), err)
		}
		n.wantTunnels(0)
		lines := log.lines()
		for _, want := range []string{`"method":"GET"`, `"protocol":"HTTP/3.0"`, `"status":101`} {
			if last := lines[len(lines)-1]; !strings.Contains(last, want) {
				t.Errorf("want %s in %s", want, last)
			}
		}
	}, func(c *Config) { c.AccessLog = slog.New(slog.NewJSONHandler(&log, nil)) })
}

// A client takes any 2xx for an open tunnel, and would read a page as WebSocket frames.
func TestHTTP3WebSocketOpensOnlyIfTheOriginAccepts(t *testing.T) {
	testQUIC(t, webSocketOrigin(echoBytes), func(t *testing.T, n *quicNode) {
		n.publishSite(respondsWith(200, "/fixed"))
		c, _ := n.connect()
		for target, want := range map[string]int{"/page": 501, "/fixed": 501, "/wrong": 502} {
			n.openWebSocket(c, target, want)
		}
		if _, res := n.extendedConnect(c, "connect-udp", "/"); res.StatusCode != http.StatusNotImplemented {
			t.Errorf("another protocol got %d", res.StatusCode)
		}
		n.wantTunnels(0)
	})
}

func TestHTTP3WebSocketsPassTheSiteProtections(t *testing.T) {
	testQUIC(t, webSocketOrigin(echoBytes), func(t *testing.T, n *quicNode) {
		n.publishSite(
			protects(nil, pathOptions{"/staff": {Auth: users(t, "ann")}}),
			blocks(`http.method == "GET" && http.path == "/closed" && http.headers["upgrade"] == "websocket"`),
			limitsToOne(`http.path == "/once"`, "http.path"),
		)
		c, _ := n.connect()
		n.openWebSocket(c, "/staff", 401)
		name, value, _ := strings.Cut(signedIn("ann"), ": ")
		n.openWebSocket(c, "/staff", 200, name, value)
		n.openWebSocket(c, "/closed", 403)
		n.openWebSocket(c, "/once", 200)
		n.openWebSocket(c, "/once", 429)
	})
}

func TestHTTP3WebSocketsCountAsTunnels(t *testing.T) {
	testQUIC(t, webSocketOrigin(echoBytes), func(t *testing.T, n *quicNode) {
		c, _ := n.connect()
		first := n.openWebSocket(c, "/", 200)
		n.openWebSocket(c, "/", 200)
		n.openWebSocket(c, "/", 200)
		n.openWebSocket(c, "/", 503)
		if got := n.do(c, "GET", quicURL+"/page", nil); got.status != 200 {
			t.Errorf("a request at the tunnel limit got %d", got.status)
		}
		first.CancelWrite(quic.StreamErrorCode(http3.ErrCodeRequestCanceled))
		n.wantTunnels(2)
		n.openWebSocket(c, "/", 200)
	}, func(c *Config) { c.MaxTunnelsPerZone, c.MaxRequests = 3, 2 })
}

func TestHTTP3WebSocketsLeaveStreamsForRequests(t *testing.T) {
	testQUIC(t, webSocketOrigin(echoBytes), func(t *testing.T, n *quicNode) {
		c, _ := n.connect()
		first := n.openWebSocket(c, "/", 200)
		for range 99 {
			n.openWebSocket(c, "/", 200)
		}
		n.openWebSocket(c, "/", 503)
		if got := n.do(c, "GET", quicURL+"/page", nil); got.status != 200 {
			t.Errorf("a request beside the WebSockets got %d", got.status)
		}
		first.CancelWrite(quic.StreamErrorCode(http3.ErrCodeRequestCanceled))
		n.wantTunnels(99)
		n.openWebSocket(c, "/", 200)
	})
}

// gdn origin wait relies on this after a restart.
func TestWebSocketsOnOneConnectionDoNotHideAnother(t *testing.T) {
	testQUIC(t, webSocketOrigin(echoBytes), func(t *testing.T, n *quicNode) {
		c, _ := n.connect()
		for range 3 {
			n.openWebSocket(c, "/", 200)
		}
		n.send("GET /page HTTP/1.1\r\n") // the rest may still come
		settle()
		go n.Drain(t.Context())
		start := time.Now()
		n.AwaitLastRequest(t.Context())
		waited, timeout := time.Since(start), n.config.HeaderTimeout
		if waited < timeout/2 || waited >= timeout+2*settleTime {
			t.Errorf("waited %s for a connection whose headers time out after %s", waited, timeout)
		}
	})
}

// lossyRouter drops all packets once it is cut.
type lossyRouter struct {
	simnet.Router
	cut atomic.Bool
}

func (r *lossyRouter) SendPacket(p simnet.Packet) error {
	if r.cut.Load() {
		return nil
	}
	return r.Router.SendPacket(p)
}

func TestHTTP3WebSocketEnds(t *testing.T) {
	wantRest := func(t *testing.T, stream io.Reader, want string) {
		t.Helper()
		if got, err := io.ReadAll(stream); err != nil || string(got) != want {
			t.Errorf("got %q and %v, want %q", got, err, want)
		}
	}
	t.Run("the origin closes", func(t *testing.T) {
		testQUIC(t, webSocketOrigin(func(c net.Conn) { io.WriteString(c, "last") }), func(t *testing.T, n *quicNode) {
			c, _ := n.connect()
			stream := n.openWebSocket(c, "/", 200)
			wantRest(t, stream, "first last")
			stream.Close()
			n.wantTunnels(0)
		})
	})
	t.Run("it is idle", func(t *testing.T) {
		testQUIC(t, webSocketOrigin(echoBytes), func(t *testing.T, n *quicNode) {
			c, _ := n.connect()
			start := time.Now()
			wantRest(t, n.openWebSocket(c, "/", 200), "first ")
			if got := time.Since(start).Round(time.Second); got != 5*time.Minute {
				t.Errorf("it ended after %s", got)
			}
			n.wantTunnels(0)
		})
	})
	t.Run("the node drains", func(t *testing.T) {
		testQUIC(t, webSocketOrigin(echoBytes), func(t *testing.T, n *quicNode) {
			c, _ := n.connect()
			stream := n.openWebSocket(c, "/", 200)
			start := time.Now()
			go n.Drain(t.Context())
			wantRest(t, stream, "first ")
			n.wantTunnels(0)
			noError(t, <-n.served)
			if held := time.Since(start); held > 2*settleTime {
				t.Errorf("the next process had to wait %s for the UDP port", held)
			}
		})
	})
	t.Run("the client stops reading", func(t *testing.T) {
		flood := func(c net.Conn) { c.Write(make([]byte, 4<<20)) }
		testQUIC(t, webSocketOrigin(flood), func(t *testing.T, n *quicNode) {
			c, _ := n.connect()
			stream := n.openWebSocket(c, "/", 200)
			synctest.Sleep(n.config.WriteStall + time.Second)
			n.wantTunnels(0)
			if _, err := io.ReadAll(stream); err == nil {
				t.Error("a cut stream ended without an error")
			}
		})
	})
	t.Run("the client vanishes", func(t *testing.T) {
		testQUIC(t, webSocketOrigin(echoBytes), func(t *testing.T, n *quicNode) {
			router := &lossyRouter{Router: n.network}
			conn, err := n.transport(router).Dial(t.Context(), n.address, n.clientTLS(quicHost), nil)
			noError(t, err)
			n.openWebSocket(new(http3.Transport).NewClientConn(conn), "/", 200)
			router.cut.Store(true)
			synctest.Sleep(2 * quicSilence)
			n.wantTunnels(0)
		})
	})
}
