package h2server

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"

	"github.com/guardyn-edge/guardyn/edge/http/http1"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// Config configures a Server. All fields except Logger and Failed are required.
type Config struct {
	// Handler serves a request. It must not retain w, r or their header maps, but may retain header
	// values. It can panic with [http.ErrAbortHandler] to reset the stream.
	Handler func(w *Stream, r *http.Request)
	// Failed, if not nil, is called when a connection is closed because its client broke the protocol
	// or a limit.
	Failed func(client netip.Addr, err *ConnError)
	// HeaderTimeout limits the time to receive the preface or a request's headers. IdleTimeout closes
	// a connection without streams.
	HeaderTimeout, IdleTimeout time.Duration
	// WriteStall is the default limit on a write to the connection, and on a stream's wait to send.
	WriteStall time.Duration
	// Linger limits the wait for the client to close, once it has had time to read every response.
	Linger time.Duration
	// MaxHead is like http1.Config.MaxHead.
	MaxHead int
	// Logger, if not nil, records handler panics.
	Logger *slog.Logger
}

// ConnError is the reason that a GOAWAY frame reported to the client.
type ConnError struct {
	Code   http2.ErrCode
	Reason string
}

func (e *ConnError) Error() string { return "HTTP/2 " + e.Code.String() + ": " + e.Reason }

// Server serves HTTP/2 on connections passed to ServeConn.
type Server struct {
	config  Config
	epoch   time.Time
	date    atomic.Pointer[date]
	streams sync.Pool // of *Stream
	workers workers
	// noKeepAlive makes each request begin to close its connection.
	noKeepAlive atomic.Bool

	mu      sync.Mutex
	conns   map[net.Conn]*conn
	closed  bool
	running sync.WaitGroup // connections
}

// NewServer returns a Server without connections.
func NewServer(c Config) *Server {
	c.MaxHead = cmp.Or(c.MaxHead, http1.MaxHead)
	return &Server{config: c, epoch: time.Now(), conns: make(map[net.Conn]*conn)}
}

// ServeConn serves nc, closes it and waits for its handlers. For TLS, nc must be a *tls.Conn that has
// completed its handshake.
func (s *Server) ServeConn(nc net.Conn) {
	c := newConn(s, nc)
	defer c.raw.Close()
	if s.add(c) {
		defer s.remove(c)
		c.serve()
	}
}

// add registers c. It returns false if the server is shutting down.
func (s *Server) add(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.conns[c.raw] = c
	s.running.Add(1)
	s.workers.keep(maxIdleWorkers)
	return true
}

func (s *Server) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c.raw)
	if len(s.conns) == 0 {
		s.workers.keep(0)
	}
	s.running.Done()
}

// DisableKeepAlives closes each connection gracefully once it receives another request.
func (s *Server) DisableKeepAlives() { s.noKeepAlive.Store(true) }

// Shutdown rejects new connections, tells clients to open no more streams, and waits until all
// connections have ended. It returns ctx's error if ctx is done first.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stop(func(c *conn) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.announceClose()
	})
	return wait.Group(ctx, &s.running)
}

// CloseIdle sends GOAWAY on a connection, given as the one beneath TLS, and closes it without waiting for
// the client. A stream that has just opened is still served. It reports whether s has the connection.
func (s *Server) CloseIdle(raw net.Conn) bool {
	s.mu.Lock()
	c := s.conns[raw]
	s.mu.Unlock()
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.phase == ended {
		c.end(0)
		return true
	}
	if c.phase != draining {
		c.drain()
	}
	if c.phase == ended {
		c.hurried = true
		c.end(hurriedFarewell)
	}
	return true
}

// Close immediately closes all connections. It does not wait for handlers.
func (s *Server) Close() { s.stop(func(c *conn) { c.raw.Close() }) }

func (s *Server) stop(end func(*conn)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, c := range s.conns {
		end(c)
	}
}

// now reads the monotonic clock, which is cheaper than time.Now.
func (s *Server) now() time.Duration { return time.Since(s.epoch) }

type date struct {
	unix int64
	text string
}

// today returns the value of the Date header.
func (s *Server) today() string {
	now, d := time.Now(), s.date.Load()
	if d == nil || d.unix != now.Unix() {
		d = &date{now.Unix(), now.UTC().Format(http.TimeFormat)}
		s.date.Store(d)
	}
	return d.text
}
