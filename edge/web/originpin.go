package web

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/internal/credential"
)

// maxPins limits the pins of one client connection. The client of an evicted pin logs in again.
const maxPins = 16

// pin reserves origin connections for one client. NTLM and Negotiate authenticate a connection, so
// the origin treats every later request on it as that user's. The pin is part of the originKey:
// pinned connections obey the usual idle limits, but no other client can find them.
type pin struct {
	client netip.Addr // distinguishes the clients of a trusted proxy
	host   string
	idle   *idleConns

	mu      sync.Mutex
	closed  bool
	origins map[string]string // origin name by pool name
	keys    []originKey       // of the connections returned to idle
}

// stickTo returns the origin that the client already uses in the pool of picked, if it is usable.
// Otherwise it returns picked.
func (p *pin) stickTo(picked *pool.Origin) *pool.Origin {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o := picked.Sibling(p.origins[picked.Pool]); o != nil && o.Usable() {
		return o
	}
	return picked
}

func (p *pin) remember(o *pool.Origin) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.origins[o.Pool] = o.Name
}

// put holds c for the client's next request.
func (p *pin) put(c *originConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		c.release()
		return
	}
	if !slices.Contains(p.keys, c.key) {
		p.keys = append(p.keys, c.key)
	}
	p.idle.put(c)
}

// close closes the idle HTTP/1.1 connections. HTTP/2 connections end at their idle timeout.
func (p *pin) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, key := range p.keys {
		for c := p.idle.get(key); c != nil; c = p.idle.get(key) {
			c.release()
		}
	}
}

// pinSet holds the pins of one client connection, oldest first.
type pinSet struct {
	mu   sync.Mutex
	pins []*pin
}

func (s *pinSet) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.pins {
		p.close()
	}
}

// pinsOf returns the pins of a connection that one of the server's listeners accepted, or nil.
func pinsOf(conn net.Conn) *pinSet {
	switch c := conn.(type) {
	case *clientConn:
		return &c.pins
	case *handshakeConn:
		return &c.pins
	case *tls.Conn:
		return pinsOf(c.NetConn())
	}
	return nil
}

type pinsKey struct{}

// withPins makes the pins of an HTTP/2 connection available to its requests.
func withPins(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, pinsKey{}, pinsOf(conn))
}

// findPin sets x.pin if this request or an earlier one of the client used connection-bound
// authentication. It must run once, before the cache lookup, so that the cache and the choice of
// connection agree even if a concurrent HTTP/2 stream logs in.
func (x *exchange) findPin() {
	var s *pinSet
	if conn := x.w.conn; conn != nil {
		s = pinsOf(conn.NetConn())
	} else {
		s, _ = x.r.Context().Value(pinsKey{}).(*pinSet)
	}
	if s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, p := range s.pins {
			if p.client == x.rule.Client && p.host == x.rule.Host {
				x.pin = p
				return
			}
		}
	}
	if !credential.ConnectionBound(x.r.Header["Authorization"]) {
		return
	}
	x.pin = &pin{
		client: x.rule.Client, host: strings.Clone(x.rule.Host), idle: &x.server.origins.idle,
		origins: map[string]string{}, closed: s == nil,
	}
	if s == nil {
		return
	}
	if len(s.pins) == maxPins {
		s.pins[0].close()
		s.pins = slices.Delete(s.pins, 0, 1)
	}
	s.pins = append(s.pins, x.pin)
}
