package h2server

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	headerTimeout = 10 * time.Second
	idleTimeout   = 75 * time.Second
	writeStall    = 20 * time.Second
	linger        = 5 * time.Second
)

// failOnLog fails a test if a handler panics.
type failOnLog struct{ testing.TB }

func (f failOnLog) Write(p []byte) (int, error) {
	f.Errorf("%s", p)
	return len(p), nil
}

func newServer(t testing.TB, handler func(*Stream, *http.Request)) *Server {
	s := NewServer(Config{
		Handler: handler, HeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, WriteStall: writeStall, Linger: linger,
		Logger: slog.New(slog.NewTextHandler(failOnLog{t}, nil)),
	})
	t.Cleanup(func() {
		s.Close()
		s.running.Wait()
	})
	return s
}

// echo responds with the request body, or with "ok" if there is none.
func echo(w *Stream, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	if len(body) == 0 {
		body = []byte("ok")
	}
	w.Write(body)
}

// untilGone blocks until the client leaves.
func untilGone(w *Stream, _ *http.Request) {
	gone := make(chan struct{})
	leave := func() { close(gone) }
	w.OnLeave(&leave)
	<-gone
}

// client sends any frames over an unbuffered connection, in virtual time. It ignores write errors,
// because tests examine what the server sent.
type client struct {
	*http2.Framer
	t       *testing.T
	server  *Server
	nc      net.Conn
	encoder *hpack.Encoder
	block   bytes.Buffer
	next    uint32
	served  chan struct{} // closed when ServeConn returns

	mu       sync.Mutex
	events   []string
	received map[uint32]int // body bytes by stream
}

// dial connects without sending or reading anything.
func dial(t *testing.T, s *Server) *client {
	near, far := net.Pipe()
	return dialOver(t, s, near, far)
}

// dialOver is like dial, with the client's and the server's end of a connection.
func dialOver(t *testing.T, s *Server, near, far net.Conn) *client {
	c := &client{Framer: http2.NewFramer(near, near), t: t, server: s, nc: near, next: 1, served: make(chan struct{}), received: map[uint32]int{}}
	c.AllowIllegalWrites, c.ReadMetaHeaders, c.encoder = true, hpack.NewDecoder(headerTable, nil), hpack.NewEncoder(&c.block)
	t.Cleanup(func() { near.Close() })
	go func() {
		defer close(c.served)
		s.ServeConn(far)
	}()
	return c
}

func (c *client) greet(settings ...http2.Setting) {
	io.WriteString(c.nc, http2.ClientPreface)
	c.WriteSettings(settings...)
}

// connect returns a client that has exchanged settings and reads all frames.
func connect(t *testing.T, s *Server, settings ...http2.Setting) *client {
	c := dial(t, s)
	go c.listen()
	c.greet(settings...)
	c.take()
	return c
}

func window(n uint32) http2.Setting { return http2.Setting{ID: http2.SettingInitialWindowSize, Val: n} }

func (c *client) listen() {
	for {
		f, err := c.ReadFrame()
		c.mu.Lock()
		if err != nil {
			c.events = append(c.events, "closed")
			c.mu.Unlock()
			return
		}
		if f, ok := f.(*http2.DataFrame); ok {
			c.received[f.StreamID] += len(f.Data())
		}
		c.events = append(c.events, describe(f))
		c.mu.Unlock()
	}
}

func describe(f http2.Frame) string {
	h, end := f.Header(), ""
	if h.Flags.Has(http2.FlagDataEndStream) {
		end = " end"
	}
	switch f := f.(type) {
	case *http2.MetaHeadersFrame:
		return fmt.Sprintf("%d: headers %s%s", h.StreamID, f.PseudoValue("status"), end)
	case *http2.DataFrame:
		return fmt.Sprintf("%d: data %d%s", h.StreamID, len(f.Data()), end)
	case *http2.RSTStreamFrame:
		return fmt.Sprintf("%d: reset %s", h.StreamID, f.ErrCode)
	case *http2.WindowUpdateFrame:
		return fmt.Sprintf("%d: window %d", h.StreamID, f.Increment)
	case *http2.GoAwayFrame:
		return fmt.Sprintf("goaway %d %s", f.LastStreamID, f.ErrCode)
	}
	return strings.ToLower(h.Type.String())
}

// take returns what has arrived since the last call, once the server is idle.
func (c *client) take() string {
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	events := c.events
	c.events = nil
	return strings.Join(events, ", ")
}

func (c *client) expect(want string) {
	c.t.Helper()
	if got := c.take(); got != want {
		c.t.Fatalf("got  %.400s\nwant %s", got, want)
	}
}

// encode returns a header block of alternating names and values.
func (c *client) encode(fields ...string) []byte {
	c.block.Reset()
	for i := 0; i < len(fields); i += 2 {
		c.encoder.WriteField(hpack.HeaderField{Name: fields[i], Value: fields[i+1]})
	}
	return c.block.Bytes()
}

// open starts a request with further headers, and ends it unless a body follows.
func (c *client) open(body bool, fields ...string) (stream uint32) {
	block := c.encode(append([]string{":method", "POST", ":scheme", "https", ":authority", "example.com", ":path", "/"}, fields...)...)
	stream, c.next = c.next, c.next+2
	n := min(len(block), maxFrame)
	c.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: block[:n], EndStream: !body, EndHeaders: n == len(block)})
	for block = block[n:]; len(block) > 0; block = block[n:] {
		n = min(len(block), maxFrame)
		c.WriteContinuation(stream, n == len(block), block[:n])
	}
	return stream
}

// inspect calls f with the server's only connection.
func inspect(s *Server, f func(*conn)) {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.conns {
		c.mu.Lock()
		f(c)
		c.mu.Unlock()
	}
}
