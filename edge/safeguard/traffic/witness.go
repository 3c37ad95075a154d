package traffic

import (
	"encoding/binary"
	"hash/maphash"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// This file decides which failures are evidence: those of clients that would otherwise have
// succeeded.

const (
	// maxRemembered limits each of the two generations of a zone's clients, and of its pages.
	maxRemembered = 4096
	// wellSampled is the number of successful samples from which a path group that is not among
	// them counts as unknown.
	wellSampled = 30
	// A client's standing rises with each success and falls with each failure that is its own doing.
	// Being newly turned away lowers it only for a newcomer, and slowly.
	standingStep, maxStanding, mostlyFails = 4, 64, -12
	// A rate limit is harmful if it turns away more than one in limitedShare of the clients that
	// were seen in the last one or two censusPeriods.
	limitedShare = 10
	censusPeriod = time.Minute
	// A client floods a zone if it sends most requests, and at least floodRequests, in a floodPeriod.
	floodRequests = 50
	floodPeriod   = 5 * time.Second
)

// bucketOf returns the client's index in evidence.ClientCounts, which is the same on every node.
func bucketOf(client netip.Addr) uint8 { return uint8(tagOf(client) >> 10) }

// tagOf returns outcomes.Request.Tag. Fibonacci hashing keeps neighbouring addresses far apart.
func tagOf(client netip.Addr) uint16 {
	a := client.As16()
	return uint16((binary.BigEndian.Uint64(a[:8])>>16 ^ binary.BigEndian.Uint64(a[8:])) * 0x9e3779b97f4a7c15 >> 48)
}

// subject identifies who requested what.
type subject struct {
	client             netip.Addr // see ClientOf
	host, method, path string
}

// group returns the name of the request's TrafficGroup.
func (s *subject) group() string {
	switch s.method {
	case http.MethodGet, http.MethodHead:
		return "GET " + PathGroup(s.path)
	case http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions:
		return s.method + " " + PathGroup(s.path)
	}
	return "OTHER " + PathGroup(s.path)
}

func (s *subject) reads() bool { return s.method == http.MethodGet || s.method == http.MethodHead }

var pageSeed = maphash.MakeSeed()

// hashes identifies the request's group and page. Paths that differ only in segments with
// identifiers are one page.
func (s *subject) hashes() (group, page uint64) {
	var h maphash.Hash
	h.SetSeed(pageSeed)
	h.WriteString(s.host + " " + s.group())
	group = h.Sum64()
	for segment := range strings.SplitSeq(s.path, "/") {
		if h.WriteByte('/'); !strings.ContainsAny(segment, "0123456789") || strings.Contains(segment, ".") {
			h.WriteString(segment)
		}
	}
	return group, h.Sum64()
}

// recent is a map that forgets the keys that were not set for longest.
type recent[K comparable, V any] struct{ young, old map[K]V }

func (r *recent[K, V]) get(k K) (V, bool) {
	if v, ok := r.young[k]; ok {
		return v, true
	}
	v, ok := r.old[k]
	return v, ok
}

func (r *recent[K, V]) set(k K, v V) { r.setWithin(k, v, maxRemembered) }

func (r *recent[K, V]) setWithin(k K, v V, generation int) {
	if r.young == nil || len(r.young) >= generation {
		r.young, r.old = map[K]V{}, r.young
	}
	r.young[k] = v
}

type clientRecord struct {
	standing int8
	// established is set if the client succeeded before the change. regular is also set if it has
	// succeeded in more than one path group since then.
	established, regular bool
	wrote                bool   // one of its writes has succeeded
	group                uint32 // of its last success
	seen, limited        uint32 // the last censusPeriods in which it was counted
}

// periodic holds a value for the current period and for the one before.
type periodic[T any] struct {
	number    int64
	now, last T
}

func (p *periodic[T]) advance(at time.Time, period time.Duration) {
	if n := at.UnixNano() / int64(period); n > p.number {
		var zero T
		if p.last, p.now = p.now, zero; n > p.number+1 {
			p.last = zero
		}
		p.number = n
	}
}

type census struct{ seen, limited int }

type volume struct {
	requests  evidence.ClientCounts
	succeeded bool
}

// witnesses remembers who and what has succeeded in a zone.
type witnesses struct {
	clients  recent[netip.Addr, clientRecord]
	worked   recent[uint64, bool] // groups and pages; true if they succeeded since the change
	sessions recent[uint64, session]
	sampled  int    // successes from before the change
	busy     uint64 // the buckets that had a large share of the traffic before the change
	census   periodic[census]
	volume   periodic[volume]
	usage    recent[limitKey, *periodic[evidence.ClientCounts]]
}

// succeeded records a success. since means that the change served it.
func (w *witnesses) succeeded(s *subject, since bool) {
	group, page := s.hashes()
	w.worked.set(group, since)
	w.worked.set(page, since)
	c, _ := w.clients.get(s.client)
	c.established = c.established || !since
	c.wrote = c.wrote || !s.reads()
	c.regular = c.regular || c.established || c.group != 0 && c.group != uint32(group)
	c.standing, c.group = min(c.standing+standingStep, maxStanding), uint32(group)
	w.clients.set(s.client, c)
}

// rememberPage records that the page of an exemplar has worked, if it has.
func (w *witnesses) rememberPage(exemplar *Sample) {
	if classOf(exemplar.Status, exemplar.Local) == succeeded {
		r, _ := unpackRequest(exemplar.data)
		group, page := (&subject{host: r.Host, method: r.Method, path: r.Path}).hashes()
		w.worked.set(group, false)
		w.worked.set(page, false)
	}
}

// lower reduces the standing of a client.
func (w *witnesses) lower(client netip.Addr, by int8) {
	c, _ := w.clients.get(client)
	c.standing = max(c.standing-by, -maxStanding)
	w.clients.set(client, c)
}

// count records that a client sent a request.
func (w *witnesses) count(client netip.Addr, succeeded bool, at time.Time) {
	w.volume.advance(at, floodPeriod)
	w.volume.now.requests.Count(bucketOf(client))
	w.volume.now.succeeded = w.volume.now.succeeded || succeeded
	w.census.advance(at, censusPeriod)
	if c, _ := w.clients.get(client); c.seen != uint32(w.census.number) {
		c.seen = uint32(w.census.number)
		w.census.now.seen++
		w.clients.set(client, c)
	}
}

// flooded reports whether one client has begun to send most requests to an origin that still works.
// The origin then slows down or limits everyone, whatever the change.
func (w *witnesses) flooded(at time.Time) bool {
	w.volume.advance(at, floodPeriod)
	return slices.ContainsFunc([]*volume{&w.volume.now, &w.volume.last}, func(v *volume) bool {
		all, _ := v.requests.Weigh()
		most := slices.Max(v.requests[:])
		return v.succeeded && most >= floodRequests && 2*uint64(most) > all && w.busy>>slices.Index(v.requests[:], most)&1 == 0
	})
}

// visitors holds the addresses that a host has served, until there are more than a few.
type visitors []netip.Addr

func (v visitors) few() bool { return len(v) <= evidence.FewClients }

func (v visitors) with(client netip.Addr) visitors {
	if v.few() && !slices.Contains(v, client) {
		return append(v, client)
	}
	return v
}

// isCrowd reports whether client is one of the few addresses from which all visitors come, such as a
// tunnel or a load balancer that is not a trusted proxy.
func (v visitors) isCrowd(client netip.Addr) bool { return v.few() && slices.Contains(v, client) }

// testimony is what is known about a request's client and page.
type testimony struct {
	clientRecord
	groupWorked, pageWorked, workedSince bool
	pageKnown                            bool // unlike pageWorked, it is not presumed if there are no samples
	thin                                 bool // too little is known to call a group unknown
}

// ofCrowd returns t for an address that many visitors share. Its past says nothing about this
// visitor, so only the page's past counts.
func (t testimony) ofCrowd() testimony {
	t.clientRecord = clientRecord{standing: 1, regular: true}
	t.groupWorked = false
	return t
}

func (w *witnesses) of(s *subject) (t testimony) {
	group, page := s.hashes()
	t.clientRecord, _ = w.clients.get(s.client)
	_, t.groupWorked = w.worked.get(group)
	t.workedSince, t.pageKnown = w.worked.get(page)
	t.pageWorked, t.thin = t.pageKnown || w.sampled == 0, w.sampled < wellSampled
	return t
}

// expectsResponse reports whether a server error or a delay is evidence.
func (t testimony) expectsResponse() bool {
	return t.standing > mostlyFails && (t.standing > 0 || t.groupWorked || t.thin)
}

// expectsPage reports whether an origin's redirect or 4xx is evidence.
func (t testimony) expectsPage() bool {
	return t.standing > mostlyFails && (t.pageWorked || t.standing > 0 && t.groupWorked)
}

// expectsForwarding reports whether a new decision of the node is evidence. The origin is not asked,
// so an established client is trusted to request a page that exists.
func (t testimony) expectsForwarding() bool {
	return t.expectsPage() || t.established && t.standing > 0
}

// expectsAcceptance reports whether a 4xx is evidence, for a request that may have wrong credentials
// or a wrong body. It is not while the page works for others.
func (t testimony) expectsAcceptance(denied bool) bool {
	return t.standing > mostlyFails && t.pageWorked && !t.workedSince && (t.standing > 0 || !denied)
}

// limits records that a rate limit turned away a client, and reports whether it does so to a real
// share of the clients. A newcomer that used up its own limit on one path group is no visitor,
// unless the limit keeps the scripts and styles of its page from it. r may be nil.
func (w *witnesses) limits(s *subject, t testimony, r *decision.Request) bool {
	loadsPage := r != nil && NeededByOwnPage(s.host, s.path, r.Header)
	if !t.regular && t.group != 0 && !loadsPage {
		return false
	}
	if c, _ := w.clients.get(s.client); c.limited != uint32(w.census.number) {
		c.limited = uint32(w.census.number)
		w.census.now.limited++
		w.clients.set(s.client, c)
	}
	now, last := w.census.now, w.census.last
	return (now.limited+last.limited)*limitedShare > now.seen+last.seen
}
