package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

const (
	visitorCount = 20
	visitorPause = 50 * time.Millisecond
)

// newEchoOrigin returns an origin that serves a page, and echoes the messages of WebSockets.
func newEchoOrigin() *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") == "" {
			_, _ = io.WriteString(w, body)
			return
		}
		socket, err := websocket.Accept(w, r, nil)
		if err != nil {
			return
		}
		stream := websocket.NetConn(r.Context(), socket, websocket.MessageText)
		defer stream.Close()
		_, _ = io.Copy(stream, stream)
	}))
}

// visitors use the sites that are not edited, and count what they notice of the edits.
type visitors struct {
	run     *changeRun
	cancel  context.CancelFunc
	posting sync.WaitGroup
	sockets []*websocket.Conn

	requests, failed, reconnections atomic.Int64
}

func (r *changeRun) startVisitors() *visitors {
	ctx, cancel := context.WithCancel(context.Background())
	v := &visitors{run: r, cancel: cancel}
	for i := range visitorCount {
		v.posting.Go(func() {
			client := v.client(i)
			defer client.CloseIdleConnections()
			for wait.Sleep(ctx, visitorPause) {
				v.requests.Add(1)
				if !postSucceeds(client, v.url(i)) {
					v.failed.Add(1)
				}
			}
		})
	}
	return v
}

func (v *visitors) url(visitor int) string {
	site := 1 + visitor%min(visitorCount, v.run.sites-1)
	return v.run.scheme() + "://" + v.run.siteHost(site)
}

// client returns an HTTP/1.1 client that should need only one connection. On a starved machine, it can drop
// one by itself, because net/http waits only 50 ms for its writing goroutine.
func (v *visitors) client(visitor int) *http.Client {
	addr := v.run.fronts[visitor%len(v.run.fronts)]
	var hasConnected atomic.Bool
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		if hasConnected.Swap(true) {
			v.reconnections.Add(1)
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	unverified := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // on loopback
	return &http.Client{Timeout: readyTimeout, Transport: &http.Transport{DialContext: dial, TLSClientConfig: unverified}}
}

// postSucceeds uses POST, because the client would silently repeat a GET whose connection closes.
func postSucceeds(client *http.Client, url string) bool {
	resp, err := client.Post(url, "text/plain", strings.NewReader("order"))
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	return err == nil && string(got) == body
}

// openSocket opens a WebSocket that stays until the visitors leave.
func (v *visitors) openSocket() error {
	visitor := len(v.sockets)
	socket, _, err := websocket.Dial(context.Background(), v.url(visitor), &websocket.DialOptions{HTTPClient: v.client(visitor)})
	if err != nil {
		return fmt.Errorf("open a WebSocket: %w", err)
	}
	v.sockets = append(v.sockets, socket)
	return nil
}

// cutSockets counts the WebSockets that no longer echo a message.
func (v *visitors) cutSockets() (cut int) {
	for _, socket := range v.sockets {
		if !echoes(socket) {
			cut++
		}
	}
	return cut
}

func echoes(socket *websocket.Conn) bool {
	ctx, cancel := context.WithTimeout(context.Background(), readyTimeout)
	defer cancel()
	if err := socket.Write(ctx, websocket.MessageText, []byte("hello")); err != nil {
		return false
	}
	_, _, err := socket.Read(ctx)
	return err == nil
}

func (v *visitors) leave() {
	v.cancel()
	v.posting.Wait()
	for _, socket := range v.sockets {
		_ = socket.CloseNow()
	}
}
