package web

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/guardyn-edge/guardyn/edge/http/proxyheader"
)

// listener accepts clients' connections.
type listener struct {
	net.Listener
	set  *connSet
	done chan struct{}
	stop sync.Once
	site string // the only site on this port; empty on the usual ports
}

func newListener(l net.Listener, set *connSet, site string) *listener {
	return &listener{Listener: l, set: set, site: site, done: make(chan struct{})}
}

// run accepts connections until the listener closes or fails. It passes each to serve, which must
// not block.
func (l *listener) run(serve func(*clientConn)) error {
	var delay time.Duration
	for {
		conn, err := l.set.accept(l.Listener, l.done)
		if err == nil {
			delay, conn.site = 0, l.site
			serve(conn)
			continue
		}
		if !passes(err) {
			return err
		}
		delay = min(max(2*delay, 5*time.Millisecond), time.Second)
		wait := time.NewTimer(delay)
		select {
		case <-wait.C:
		case <-l.done:
			wait.Stop()
		}
	}
}

// passes reports whether an Accept error is temporary, such as resource exhaustion or an aborted
// connection.
func passes(err error) bool {
	for _, e := range []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.ECONNABORTED} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// Close implements net.Listener; connections stay open.
func (l *listener) Close() error {
	l.stop.Do(func() { close(l.done) })
	return l.Listener.Close()
}

// acceptProxyHeader reads the PROXY header if the peer must send one. On failure it closes c and
// returns false. An optional header could be forged through a balancer that sends none.
func (s *Server) acceptProxyHeader(c *clientConn) bool {
	if !proxyheader.Required(s.config.ProxyProtocolFrom, c.RemoteAddr()) {
		return true
	}
	err := c.SetReadDeadline(time.Now().Add(s.config.HeaderTimeout))
	if err == nil {
		c.source, err = proxyheader.Read(c)
	}
	if err == nil && c.SetReadDeadline(time.Time{}) == nil {
		return true
	}
	// TCP health checks connect and then close or reset.
	if err != io.EOF && !errors.Is(err, syscall.ECONNRESET) && !c.slot.Reclaimed() {
		s.counters.proxyErrors.Add(1)
		peer, _ := netip.ParseAddrPort(c.Conn.RemoteAddr().String()) // Required accepts only TCP addresses
		s.logUnparsed(peer.Addr().Unmap().WithZone(""), http.StatusBadRequest,
			"missing or invalid PROXY header; this address is configured to send one")
	}
	c.Close()
	return false
}
