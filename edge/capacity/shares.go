package capacity

import (
	"net/netip"
	"sync"

	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// Room is the remaining capacity of a resource, under the tightest of the limits that apply.
type Room struct {
	Limit      problem.Limit
	Free, Size int64
}

// Within returns r under a further limit.
func (r Room) Within(limit problem.Limit, free, size int64) Room {
	if free < r.Free {
		r.Limit, r.Free = limit, free
	}
	r.Size = min(r.Size, size)
	return r
}

// Pressed reports whether at least half of the resource is in use. The zero Room is not.
func (r Room) Pressed() bool { return r.Size > 0 && 2*r.Free <= r.Size }

// Shares counts who holds a resource that is under pressure, so that each leaves some for the others.
// Callers skip it unless [Room.Pressed], so ordinary traffic takes no lock.
//
// Suppose that one address opens slow uploads to a site whose zone has 6,144 requests. The first
// 3,072 are not counted. The address must leave an eighth of the rest, so it is refused at 5,760, and
// the site's other visitors have 384. If the uploads come from many addresses, the site must leave a
// sixteenth, and the zone's other sites have 192. Nothing that is in progress is interrupted.
//
// The zero value is ready to use. It is safe for concurrent use.
type Shares struct {
	mu   sync.Mutex
	held map[holder]int64
}

// Each holder must leave 1/N of the capacity that is available to it. A holder leaves more than
// the one that contains it, and so gives way earlier.
const (
	clientOfBackend = 4
	wholeBackend    = 8
	clientOfSite    = 8
	wholeSite       = 16
	wholeClient     = 16
)

// Target is a site or a backend of a zone.
type Target struct{ Zone, Kind, Name string }

type holder struct {
	target Target
	client netip.Addr
}

type share struct {
	holder
	parts int64
}

// Claim is what one request holds in a Shares. It is not safe for concurrent use.
type Claim struct {
	of     *Shares
	shares []share // the last is that of the whole target
	space  [3]share
	units  int64
}

// ForSite returns an empty claim of a client for a site. A zero client has no per-client share.
func (s *Shares) ForSite(site Target, client netip.Addr) *Claim {
	c := s.newClaim()
	if client.IsValid() {
		c.shares = append(c.shares, share{holder{site, client}, clientOfSite}, share{holder{client: client}, wholeClient})
	}
	c.shares = append(c.shares, share{holder{target: site}, wholeSite})
	return c
}

// ForBackend is like ForSite for something that a site's requests wait for.
func (s *Shares) ForBackend(backend Target, client netip.Addr) *Claim {
	c := s.newClaim()
	if client.IsValid() {
		c.shares = append(c.shares, share{holder{backend, client}, clientOfBackend})
	}
	c.shares = append(c.shares, share{holder{target: backend}, wholeBackend})
	return c
}

func (s *Shares) newClaim() *Claim {
	c := &Claim{of: s}
	c.shares = c.space[:0]
	return c
}

// Len returns the number of holders.
func (s *Shares) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.held)
}

// Take adds n of the free units to c, unless that would exceed a share. If the share is that of the
// client, it returns the client. A request that is alone in its share can take every free unit.
func (c *Claim) Take(n, free int64) (heavy netip.Addr, ok bool) {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	for _, s := range c.shares {
		held := c.of.held[s.holder]
		if held > c.units && free-n < (held+free)/s.parts {
			return s.client, false
		}
	}
	c.add(n)
	return netip.Addr{}, true
}

// TakeOneOf adds a unit to c unless its target has limit of them, whatever the shares allow.
func (c *Claim) TakeOneOf(limit int64) bool {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	if c.ofTarget() >= limit {
		return false
	}
	c.add(1)
	return true
}

// Filled reports whether the target of c holds most of the counted units of r, and so filled it.
func (c *Claim) Filled(r Room) bool {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	return 4*c.ofTarget() >= r.Size
}

// Release returns the units of c, which may be nil or already released.
func (c *Claim) Release() {
	if c != nil && c.units > 0 {
		c.release()
	}
}

// release is separate, so that Release is inlined for the many requests without a claim.
func (c *Claim) release() {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	c.add(-c.units)
}

func (c *Claim) ofTarget() int64 { return c.of.held[c.shares[len(c.shares)-1].holder] }

func (c *Claim) add(n int64) {
	if c.of.held == nil {
		c.of.held = map[holder]int64{}
	}
	c.units += n
	for _, s := range c.shares {
		if held := c.of.held[s.holder] + n; held != 0 {
			c.of.held[s.holder] = held
		} else {
			delete(c.of.held, s.holder)
		}
	}
}
