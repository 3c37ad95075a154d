package web

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/edge/http/originclient"
	"github.com/guardyn-edge/guardyn/zone"
)

// The node starts to watch a client's connection while a slow origin responds. That must not
// consume the client's pipelined requests.
func TestSlowOriginOfAPipeliningClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startMemoryNode(t, 4096)
		n.serveOrigin(nil, func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(2 * originclient.WatchDelay)
			fmt.Fprintf(w, "%s %s", r.Method, r.RequestURI)
		})
		n.publish(site(memoryOrigin))
		c := n.send("GET /first HTTP/1.1\r\nHost: www.example.com\r\n\r\nG")
		const last = "POST /third HTTP/1.1\r\nHost: www.example.com\r\nContent-Length: 1\r\nConnection: close\r\n\r\nx"
		for _, text := range []string{"ET /second HTTP/1.1\r\nHost: www.example.com\r\n\r\n", last} {
			synctest.Wait()
			if _, err := io.WriteString(c, text); err != nil {
				t.Fatal(err)
			}
		}
		var got []string
		for _, r := range readReplies(t, c) {
			got = append(got, r.body)
		}
		if want := "GET /first, GET /second, POST /third"; strings.Join(got, ", ") != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// A client may send before the origin has agreed to leave HTTP, though it should not.
func TestSlowOriginOfATunnel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startMemoryNode(t, 4096)
		n.serveOrigin(nil, func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(2 * originclient.WatchDelay)
			echoUpgrade(w, r)
		})
		n.publish(site(memoryOrigin))
		b := bufio.NewReader(n.send("GET /ws HTTP/1.1\r\nHost: www.example.com\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nearly"))
		if res, err := http.ReadResponse(b, nil); err != nil || res.StatusCode != 101 {
			t.Fatalf("%+v, %v", res, err)
		}
		echo := make([]byte, 5)
		if _, err := io.ReadFull(b, echo); err != nil || string(echo) != "early" {
			t.Errorf("%q, %v", echo, err)
		}
	})
}

// A client that leaves ends what is waited for on its behalf: a connection to the origin, by either protocol.
func TestClientThatLeavesAmidTheConnecting(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { silent.Close() })
	for _, lines := range []string{"", "Content-Type: application/grpc\r\n"} {
		n := startNode(t)
		n.publish(site(silent.Addr().String(), scheme(zone.SchemeHTTPS)))
		c := n.dial()
		io.WriteString(c, "GET / HTTP/1.1\r\nHost: www.example.com\r\n"+lines+"\r\n")
		origin, err := silent.Accept() // and never shakes hands
		if err != nil {
			t.Fatal(err)
		}
		c.(*net.TCPConn).CloseWrite()
		io.Copy(io.Discard, origin) // until the node hangs up
		origin.Close()
		if got := readReplies(t, c); len(got) != 0 {
			t.Errorf("%q: got %+v, which nobody said", lines, got)
		}
		n.end()
		if m := n.Metrics(); m.OriginErrors != 0 || m.Requests[0] != 1 {
			t.Errorf("%q: got %+v, want one request whose client left", lines, m)
		}
	}
}
