package originclient

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
)

// MaxPins limits the pins of one client connection. The client of an evicted pin logs in again.
const MaxPins = 16

// Pin reserves origin connections for one client. NTLM and Negotiate authenticate a connection, so
// the origin treats every later request on it as that user's. The pin is part of the connKey:
// pinned connections obey the usual idle limits, but no other client can find them.
type Pin struct {
	client netip.Addr // distinguishes the clients of a trusted proxy
	host   string
	idle   *idleConns

	mu      sync.Mutex
	closed  bool
	origins map[string]string // origin name by pool name
	keys    []connKey         // of the connections returned to idle
}

// Prefer returns the origin that the client already uses in the pool of picked, if it is usable.
// Otherwise it returns picked.
func (p *Pin) Prefer(picked *pool.Origin) *pool.Origin {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o := picked.Sibling(p.origins[picked.Pool]); o != nil && o.Usable() {
		return o
	}
	return picked
}

func (p *Pin) remember(o *pool.Origin) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.origins[o.Pool] = o.Name
}

// put holds c for the client's next request.
func (p *Pin) put(c *conn) {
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
func (p *Pin) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, key := range p.keys {
		for c := p.idle.get(key); c != nil; c = p.idle.get(key) {
			c.release()
		}
	}
}

// PinSet holds the pins of one client connection, oldest first.
type PinSet struct {
	mu   sync.Mutex
	pins []*Pin
}

// Close closes the connections of every pin.
func (s *PinSet) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.pins {
		p.close()
	}
}

// FindPin returns the pin of a client and host in s. It creates one if h has connection-bound
// credentials, and otherwise returns nil. If s is nil, a new pin lasts for one request.
func (c *Client) FindPin(s *PinSet, client netip.Addr, host string, h http.Header) *Pin {
	if s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, p := range s.pins {
			if p.client == client && p.host == host {
				return p
			}
		}
	}
	if !credential.ConnectionBound(h["Authorization"]) {
		return nil
	}
	p := &Pin{
		client: client, host: strings.Clone(host), idle: &c.idle,
		origins: map[string]string{}, closed: s == nil,
	}
	if s == nil {
		return p
	}
	if len(s.pins) == MaxPins {
		s.pins[0].close()
		s.pins = slices.Delete(s.pins, 0, 1)
	}
	s.pins = append(s.pins, p)
	return p
}
