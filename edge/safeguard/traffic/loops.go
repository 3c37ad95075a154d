package traffic

import (
	"hash/maphash"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// Limits on the detection of redirect loops.
const (
	// maxChains limits the chains of redirects that a node follows at once. A new one replaces any
	// other in its slot.
	maxChains = 1024
	// maxLoopLength is the number of URLs in the longest loop that is found.
	maxLoopLength = 4
	// hopTime is how long a client may take to follow a redirect and get the next response.
	hopTime = 10 * time.Second
)

// redirectChains finds the clients that redirects lead back to a URL which redirects them again.
type redirectChains struct {
	slots [maxChains]chain
}

// chain holds the redirects that have led a client to a URL.
type chain struct {
	mu      sync.Mutex
	next    uint64 // identifies the client and the URL
	expires time.Time
	visited [maxLoopLength]uint64 // newest first
}

// requester tells apart the visitors behind one address as far as their headers allow. A redirect that
// changes a cookie thus starts a new chain, because the next response may differ.
type requester struct {
	address       netip.Addr
	agent, cookie string
}

func (r requester) visiting(u *url.URL) uint64 {
	type visit struct {
		requester
		scheme, host, target string
	}
	return maphash.Comparable(pageSeed, visit{r, u.Scheme, strings.ToLower(u.Hostname()), u.RequestURI()})
}

// add records that r was redirected from a URL to a location, and reports whether that continues a loop.
func (c *redirectChains) add(r requester, from *url.URL, location string, now time.Time) (loops bool) {
	to, err := from.Parse(location)
	if err != nil {
		return false
	}
	here, next := r.visiting(from), r.visiting(to)
	visited := c.take(here, now)
	loops = slices.Contains(visited[:], here)

	slot := &c.slots[next%maxChains]
	slot.mu.Lock()
	defer slot.mu.Unlock()
	slot.next, slot.expires = next, now.Add(hopTime)
	slot.visited[0] = here
	copy(slot.visited[1:], visited[:])
	return loops
}

// take ends the chain that has led to a visit, and returns its URLs.
func (c *redirectChains) take(visit uint64, now time.Time) (visited [maxLoopLength]uint64) {
	slot := &c.slots[visit%maxChains]
	slot.mu.Lock()
	defer slot.mu.Unlock()
	if slot.next != visit || now.After(slot.expires) {
		return visited
	}
	slot.next = 0
	return slot.visited
}
