package pool

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

// Client identifies the sender of a request.
type Client struct {
	Addr netip.Addr
	// Sticky returns the value of the named request cookie, or "" if it is absent. It is called
	// only for sticky sessions and may be nil.
	Sticky func(cookie string) string
}

// Balancer is a compiled load balancer. A nil Balancer selects no origin.
type Balancer struct {
	pools    []*pool
	fallback *pool
	sticky   *Sticky
}

// Sticky holds a load balancer's cookie-based session affinity settings.
type Sticky struct {
	// Cookie is the cookie name. TTL is its lifetime, a whole number of seconds.
	Cookie string
	TTL    time.Duration

	values  map[*Origin]string
	origins map[string]*Origin
}

// Value returns the cookie value that pins a client to o. It is the same on every node and reveals
// nothing about o without the zone ID. It is empty unless o is in one of the balancer's
// non-fallback pools.
func (s *Sticky) Value(o *Origin) string { return s.values[o] }

// Sticky returns the session affinity settings, or nil if sticky sessions are disabled.
func (b *Balancer) Sticky() *Sticky {
	if b == nil {
		return nil
	}
	return b.sticky
}

// Pick selects an origin, or returns nil if all pools are empty. The order of preference is:
//
//  1. The client's sticky origin, if usable.
//  2. A usable origin from the first pool that has one.
//  3. An origin from the fallback pool, even if unhealthy.
//  4. Any origin from the first non-empty pool, so that a faulty health check cannot cause an
//     outage.
func (b *Balancer) Pick(c Client) *Origin {
	if b == nil {
		return nil
	}
	if b.sticky != nil && c.Sticky != nil {
		if o := b.sticky.origins[c.Sticky(b.sticky.Cookie)]; o != nil && o.Usable() {
			return o
		}
	}
	return b.pick(c, nil)
}

func (b *Balancer) pick(c Client, tried []*Origin) *Origin {
	for _, p := range b.pools {
		if o := p.pick(c.Addr, tried); o != nil {
			return o
		}
	}
	if b.fallback != nil {
		if o := b.fallback.pickOrAny(c.Addr, tried); o != nil {
			return o
		}
	}
	for _, p := range b.pools {
		if o := p.pickAny(c.Addr, tried); o != nil {
			return o
		}
	}
	return nil
}

func (p *pool) pickOrAny(client netip.Addr, tried []*Origin) *Origin {
	if o := p.pick(client, tried); o != nil {
		return o
	}
	return p.pickAny(client, tried)
}

// balancer returns the load balancer for a normalised host, or nil. It prefers an exact match, then
// the closest wildcard at any depth, as in DNS (RFC 4592).
func (s *Set) balancer(host string) *Balancer {
	b, ok := s.balancers[host]
	for parent := host; !ok && len(s.wildcards) > 0; {
		var below bool
		if _, parent, below = strings.Cut(parent, "."); !below {
			return nil
		}
		b, ok = s.wildcards[parent]
	}
	return b
}

// Balancer returns the load balancer for a normalised host, or nil.
func (s *Set) Balancer(host string) *Balancer {
	if s == nil {
		return nil
	}
	return s.balancer(host)
}

// Pick selects an origin using host's load balancer. It returns nil if host has no balancer or
// origin.
func (s *Set) Pick(host string, c Client) *Origin { return s.Balancer(host).Pick(c) }

// PickPool selects an origin from the named pool, preferring usable ones. It returns nil if the
// pool is empty or does not exist.
func (s *Set) PickPool(name string, c Client) *Origin {
	if s == nil {
		return nil
	}
	if p := s.pools[name]; p != nil {
		return p.pickOrAny(c.Addr, nil)
	}
	return nil
}

// MaxRetries is the number of additional origins tried after a failure to connect.
const MaxRetries = 2

// Next selects another origin after connections to all of tried have failed. tried is ordered
// oldest first. Next prefers a usable origin in the same pool, then other pools if host's balancer
// includes that pool. It returns nil after MaxRetries or when no origin remains.
func (s *Set) Next(host string, c Client, tried []*Origin) *Origin {
	if s == nil || len(tried) == 0 || len(tried) > MaxRetries {
		return nil
	}
	last := tried[len(tried)-1].pool
	o := last.pick(c.Addr, tried)
	if b := s.balancer(host); o == nil && b != nil && (b.fallback == last || slices.Contains(b.pools, last)) {
		o = b.pick(c, tried)
	}
	if o == nil {
		o = last.pickAny(c.Addr, tried)
	}
	if o != nil {
		last.monitor.retried()
	}
	return o
}

// compileSticky assigns a cookie value to each origin. Fallback origins get none, so that clients
// move back when the other pools recover.
func (b *Balancer) compileSticky(id zone.ID, config *zone.Sticky) {
	e := config.Effective()
	s := &Sticky{Cookie: e.Cookie, TTL: time.Duration(e.TTL), values: make(map[*Origin]string), origins: make(map[string]*Origin)}
	for _, p := range b.pools {
		for _, o := range p.origins {
			v := stickyValue(id, o)
			s.values[o] = v
			if s.origins[v] == nil { // two origins may refer to the same server
				s.origins[v] = o
			}
		}
	}
	b.sticky = s
}

// stickyValue returns a 128-bit HMAC of o's identity, keyed with the zone ID. An unkeyed hash of an
// address could be reversed by brute force.
func stickyValue(id zone.ID, o *Origin) string {
	h := hmac.New(sha256.New, append([]byte("guardyn sticky origin 1\x00"), id...))
	for _, s := range []string{o.Pool, string(o.Scheme), o.Address, o.HostHeader, o.SNI} {
		h.Write([]byte(s))
		h.Write([]byte{0})
	}
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil)[:16])
}
