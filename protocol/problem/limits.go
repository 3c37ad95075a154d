package problem

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// Limit names a finite resource of a node. Limits are part of the API.
type Limit string

// The limits.
const (
	ConnectionLimit  Limit = "connections"
	OpenFileLimit    Limit = "open_files"
	RequestLimit     Limit = "requests"
	ZoneRequestLimit Limit = "zone_requests"
	TunnelLimit      Limit = "tunnels"
	ZoneTunnelLimit  Limit = "zone_tunnels"
	BufferLimit      Limit = "buffers"
	DiskLimit        Limit = "disk_space"
	DNSLimit         Limit = "dns_connections"
)

// limitNames describes each limit, with the setting that raises it.
var limitNames = map[Limit]string{
	ConnectionLimit:  "connections (GUARDYN_MAX_CONNECTIONS)",
	OpenFileLimit:    "open files (LimitNOFILE, or ulimit -Hn)",
	RequestLimit:     "concurrent requests (GUARDYN_MAX_REQUESTS)",
	ZoneRequestLimit: "one zone's concurrent requests (GUARDYN_MAX_ZONE_REQUESTS)",
	TunnelLimit:      "tunnels (GUARDYN_MAX_TUNNELS)",
	ZoneTunnelLimit:  "one zone's tunnels (GUARDYN_MAX_ZONE_TUNNELS)",
	BufferLimit:      "buffered bodies (GUARDYN_BUFFER_DISK)",
	DiskLimit:        "disk space (a state directory needs 256 MiB free to buffer bodies)",
	DNSLimit:         "DNS connections over TCP (fixed for each node)",
}

// Relief is what a node does at a limit.
type Relief string

// The kinds of relief.
const (
	Reclaimed Relief = "reclaimed" // it closes an idle connection
	Delayed   Relief = "delayed"   // a new connection waits
	Refused   Relief = "refused"
)

const (
	// LimitLasts is how long a limit stays a problem after it was last reached.
	LimitLasts = 30 * time.Second
	// maxLimits leaves space in a report for the limits of later releases.
	maxLimits = 16
)

// Reached is a limit that a node has reached.
type Reached struct {
	Limit    Limit     `json:"limit" doc:"connections, open_files, requests, zone_requests, tunnels, zone_tunnels, buffers, disk_space or dns_connections."`
	Refusing bool      `json:"refusing,omitzero" doc:"Whether clients were refused, rather than delayed or disconnected while idle."`
	Heaviest string    `json:"heaviest,omitempty" doc:"The site, pool or client that has used up its share, if any. Only operators can read it."`
	Since    time.Time `json:"since" doc:"When the limit was first reached."`
}

// Predicate completes a sentence about one or more nodes.
func (r Reached) Predicate() string {
	text := "reached the limit on " + cmp.Or(limitNames[r.Limit], string(r.Limit))
	switch {
	case r.Heaviest != "":
		return text + ", and refused " + r.Heaviest
	case r.Refusing:
		return text + ", and refused requests"
	case r.Limit == DiskLimit:
		return text + ", and relays large bodies at the client's pace"
	}
	return text + ", and made room for new clients"
}

// cleanLimits returns at most maxLimits of all, sorted and printable.
func cleanLimits(all []Reached) []Reached {
	all = slices.Clone(all[:min(len(all), maxLimits)])
	for i := range all {
		r := &all[i]
		r.Limit = Limit(safetext.Clip(safetext.Blank(string(r.Limit)), MaxText))
		r.Heaviest = safetext.Clip(safetext.Blank(r.Heaviest), MaxText)
		r.Since = r.Since.UTC().Truncate(time.Second)
	}
	slices.SortFunc(all, func(a, b Reached) int { return cmp.Compare(a.Limit, b.Limit) })
	return slices.CompactFunc(all, func(a, b Reached) bool { return a.Limit == b.Limit })
}

// Hit is one occasion on which a node was at a limit.
type Hit struct {
	Limit  Limit
	Relief Relief // empty if no client is turned away or delayed
	// Host is set if a share was used up, and Client too if it was that of a client.
	Host   string
	Client netip.Addr
}

func (h Hit) heaviest() string {
	switch {
	case h.Client.Is6():
		return "requests from " + h.Client.String() + "/48 for " + h.Host
	case h.Client.Is4():
		return "requests from " + h.Client.String() + " for " + h.Host
	}
	return "requests for " + h.Host
}

// limitTable is the part of a Board that follows the node's limits.
type limitTable struct {
	mu     sync.Mutex
	open   map[Limit]*openLimit
	counts map[Hit]uint64 // by limit and relief
}

type openLimit struct {
	Reached
	last  time.Time
	named time.Time // when Heaviest was set
}

// Record counts a hit, and makes its limit a problem for LimitLasts. b may be nil.
func (h Hit) Record(b *Board) {
	if b == nil {
		return
	}
	t, now := &b.limits, time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open == nil {
		t.open, t.counts = map[Limit]*openLimit{}, map[Hit]uint64{}
	}
	t.counts[Hit{Limit: h.Limit, Relief: h.Relief}]++
	l := t.open[h.Limit]
	if l == nil {
		l = &openLimit{Reached: Reached{Limit: h.Limit, Since: now}}
		t.open[h.Limit] = l
		b.expireLimit(l, LimitLasts)
		b.signal()
	}
	before := l.Reached
	l.last = now
	l.Refusing = l.Refusing || h.Relief == Refused
	// Each new name causes a report, so several heavy clients must not replace each other constantly.
	if h.Host != "" && now.Sub(l.named) >= LimitLasts {
		l.Heaviest, l.named = h.heaviest(), now
	}
	if l.Reached != before {
		b.signal()
	}
}

// expireLimit ends the problem of l after wait, or later if it is hit again.
func (b *Board) expireLimit(l *openLimit, wait time.Duration) {
	time.AfterFunc(wait, func() {
		b.limits.mu.Lock()
		defer b.limits.mu.Unlock()
		if left := LimitLasts - time.Since(l.last); left > 0 {
			b.expireLimit(l, left)
			return
		}
		delete(b.limits.open, l.Limit)
		b.signal()
	})
}

func (t *limitTable) collect(r *Report) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range t.open {
		r.Limits = append(r.Limits, l.Reached)
	}
}

// HitsOn returns the number of hits for each limit and relief, including those that have none.
func HitsOn(b *Board) map[Hit]uint64 {
	b.limits.mu.Lock()
	defer b.limits.mu.Unlock()
	all := map[Hit]uint64{}
	for limit := range limitNames {
		reliefs := []Relief{Refused}
		if limit == ConnectionLimit || limit == OpenFileLimit || limit == DNSLimit {
			reliefs = append(reliefs, Reclaimed, Delayed)
		}
		for _, relief := range reliefs {
			h := Hit{Limit: limit, Relief: relief}
			all[h] = b.limits.counts[h]
		}
	}
	return all
}
