package web

import (
	"crypto/tls"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/guardyn-edge/guardyn/edge/capacity"
	"github.com/guardyn-edge/guardyn/edge/http/originclient"
	"github.com/guardyn-edge/guardyn/edge/http/proxyheader"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/sys/socket"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// connSet admits client connections across all listeners. It tracks them so that shutdown can also
// close hijacked ones.
type connSet struct {
	server    *Server
	slots     *capacity.Conns // also of QUIC connections
	accepting atomic.Int64    // listeners that may yet add a connection

	mu    sync.Mutex
	conns map[net.Conn]struct{}
}

func newConnSet(s *Server) *connSet {
	c := &s.config
	slots := capacity.NewConns(capacity.ConnConfig{
		Max: c.MaxConnections, Limit: problem.ConnectionLimit, Files: s.filesForClients, Problems: c.Problems, Now: c.Now,
	})
	return &connSet{server: s, slots: slots, conns: make(map[net.Conn]struct{})}
}

// filesForClients returns the descriptors that remain if each request and tunnel has an origin or a file.
func (s *Server) filesForClients() int64 {
	return s.files - s.requests.len() - s.tunnels.established.Load() - s.spool.OpenFiles() - s.origins.Surplus()
}

// hasFilesToSpare reports whether a further origin connection can stay idle without displacing a client.
func (s *Server) hasFilesToSpare() bool {
	unused := s.filesForClients() - s.conns.slots.Len()
	return unused > s.files/4 && s.origins.Surplus() < int64(s.config.MaxRequests)
}

// accept accepts a connection from l and then waits for its slot. Closing done ends the wait.
func (s *connSet) accept(l net.Listener, done <-chan struct{}) (*clientConn, error) {
	s.accepting.Add(1)
	defer s.accepting.Add(-1)
	conn, err := l.Accept()
	if capacity.OutOfFiles(err) {
		s.outOfFiles(problem.Delayed)
	}
	if err != nil {
		return nil, err
	}
	socket.LimitUnsent(conn)
	c := &clientConn{Conn: socket.Direct(conn), set: s}
	c.slot = s.slots.Admit(s.clientAt(conn.RemoteAddr()), done)
	s.mu.Lock()
	s.conns[c] = struct{}{}
	s.mu.Unlock()
	c.slot.Attach(c)
	return c, nil
}

// outOfFiles handles a lack of descriptors that the limits did not prevent, because something other than
// visitors has used more than the reserve.
func (s *connSet) outOfFiles(relief problem.Relief) {
	const batch = 16 // enough for the next few requests
	problem.Hit{Limit: problem.OpenFileLimit, Relief: relief}.Record(s.server.config.Problems)
	for range batch {
		s.slots.Reclaim(problem.OpenFileLimit)
	}
}

// clientAt returns the client at a TCP or UDP address. It is zero for a balancer, which stands for many.
func (s *connSet) clientAt(peer net.Addr) netip.Addr {
	ip, ok := peer.(interface{ AddrPort() netip.AddrPort })
	if !ok || proxyheader.Required(s.server.config.ProxyProtocolFrom, peer) {
		return netip.Addr{}
	}
	return traffic.ClientOf(ip.AddrPort().Addr().Unmap())
}

// closeAll closes all open connections without a graceful shutdown.
func (s *connSet) closeAll() {
	s.mu.Lock()
	open := make([]net.Conn, 0, len(s.conns))
	for c := range s.conns {
		open = append(open, c)
	}
	s.mu.Unlock()
	for _, c := range open {
		c.Close()
	}
}

func (s *connSet) len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// clientConn is an accepted connection that releases its slot when closed.
type clientConn struct {
	net.Conn
	set  *connSet
	once sync.Once
	pins originclient.PinSet
	slot *capacity.Slot
	// handshake is set once the client has chosen HTTP/2.
	handshake atomic.Pointer[handshakeConn]
	// source is the client address from a PROXY header, or nil.
	source net.Addr
	site   string // of its listener
}

// clientConnOf returns the accepted connection that conn wraps, or nil.
func clientConnOf(conn net.Conn) *clientConn {
	switch c := conn.(type) {
	case *clientConn:
		return c
	case *handshakeConn:
		return c.clientConn
	case *tls.Conn:
		return clientConnOf(c.NetConn())
	}
	return nil
}

// RemoteAddr implements net.Conn.
func (c *clientConn) RemoteAddr() net.Addr {
	if c.source != nil {
		return c.source
	}
	return c.Conn.RemoteAddr()
}

// HasInput implements capacity.Conn.
func (c *clientConn) HasInput() bool { return socket.HasInput(c.Conn) }

// CloseIdle implements capacity.Conn.
func (c *clientConn) CloseIdle() {
	if h := c.handshake.Load(); h == nil || !c.set.server.http2.CloseIdle(h) {
		c.Close()
	}
}

// NetConn returns the underlying connection.
func (c *clientConn) NetConn() net.Conn { return c.Conn }

// CloseWrite shuts down the writing side of the connection.
func (c *clientConn) CloseWrite() error {
	if t, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return t.CloseWrite()
	}
	return nil
}

// Close implements net.Conn.
func (c *clientConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(func() {
		c.set.mu.Lock()
		delete(c.set.conns, c)
		c.set.mu.Unlock()
		c.slot.Release()
		c.pins.Close()
	})
	return err
}
