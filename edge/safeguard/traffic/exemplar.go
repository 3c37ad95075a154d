package traffic

import (
	"hash/maphash"
	"net/http"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// A successful request that leaves the sample may stay as an exemplar of its kind. Replay then knows
// of editors, webhooks and nightly jobs while they are absent.

// Limits on exemplars.
const (
	maxExemplarMemory = 3 << 20 // the part of maxSampleMemory that is reserved for them
	maxZoneExemplars  = 256
	maxKindExemplars  = 4
	maxExemplarAge    = 7 * 24 * time.Hour
	// exemplarTenure is the age from which an exemplar gives way to one that is no better. It bounds
	// the CPU time that a busy zone spends on them.
	exemplarTenure = time.Hour
	// exemplarVolume is far below that of any recent sample, so that exemplars do not change shares.
	exemplarVolume = 1e-4
)

// traits is what decides whether a request is worth keeping.
type traits struct {
	// kind is a hash of the scheme, host, method, path group and presence of credentials. path is a hash too.
	kind, path uint64
	body       int64
	// rarity is higher for the kinds that operators tend to forget.
	rarity uint8
}

type exemplar struct {
	item
	traits
}

func (e *exemplar) size() int64 { return e.item.size() + itemOverhead }

// exemplars holds those of one zone. zoneState.mu guards it.
type exemplars struct {
	items []exemplar
	bytes int64
	owner fair.Owner // is charged for bytes
}

func traitsOf(data string) traits {
	r, headers := unpackRequest(data)
	t := traits{path: maphash.String(pageSeed, r.Path), body: max(r.ContentLength, 0)}
	signedIn := hasCredentials(r.Query, headers)
	switch {
	case writes(r.Method):
		t.rarity = 2
	case signedIn:
		t.rarity = 1
	}
	type kind struct {
		host, method, group string
		secure, signedIn    bool
	}
	t.kind = maphash.Comparable(pageSeed, kind{r.Host, r.Method, PathGroup(r.Path), usedHTTPS(&r, headers), signedIn})
	return t
}

func writes(method string) bool {
	return method != http.MethodGet && method != http.MethodHead && method != http.MethodOptions
}

// retire offers an item that is leaving the sample as an exemplar. A query has no status, so it never
// becomes one. s.mu must be held.
func (r *Recorder) retire(s *zoneState, it item) {
	if succeeded := it.status > 0 && it.status < http.StatusBadRequest; !succeeded || s.optedOut {
		return
	}
	owner := s.requests.Load().owner
	if s.exemplars == nil {
		if r.exemplarBytes.Used()+it.size() > maxExemplarMemory {
			return // on a node with very many zones, most have none
		}
		s.exemplars = &exemplars{owner: owner}
	}
	all, e := s.exemplars, exemplar{it, traitsOf(it.data)}
	r.rechargeExemplars(all, owner)
	replaced, wanted := all.rival(&e)
	if !wanted {
		return
	}
	if replaced >= 0 {
		r.removeExemplar(all, replaced)
	}
	for !r.chargeExemplar(all, e.size()) {
		i := all.leastRare()
		if i < 0 || !all.items[i].yieldsTo(&e) {
			return
		}
		r.removeExemplar(all, i)
	}
	r.exemplarBytes.Release(owner, e.size())
	// Redacting is the costly step, so it comes last. It changes the size.
	e.data = redactSample(e.data)
	if e.data != "" && r.exemplarBytes.Take(owner, e.size()) {
		all.items, all.bytes = append(all.items, e), all.bytes+e.size()
	}
}

// rival returns the index of the exemplar of the same kind that e would replace, or -1. A kind keeps
// different paths, and its largest body.
func (all *exemplars) rival(e *exemplar) (index int, wanted bool) {
	largest, count := -1, 0
	for i := range all.items {
		if other := &all.items[i]; other.kind == e.kind {
			count++
			if largest < 0 || other.body > all.items[largest].body {
				largest = i
			}
		}
	}
	index = -1
	for i := range all.items {
		other := &all.items[i]
		keepsLargest := i == largest && other.body > e.body
		if other.kind != e.kind || keepsLargest {
			continue
		}
		if other.path == e.path {
			index = i
			break
		}
		if count >= maxKindExemplars && index < 0 {
			index = i // the oldest
		}
	}
	if index < 0 {
		return -1, true
	}
	return index, e.body > all.items[largest].body || all.items[index].yieldsTo(e)
}

func (e *exemplar) yieldsTo(next *exemplar) bool {
	if e.rarity != next.rarity {
		return e.rarity < next.rarity
	}
	return time.Duration(next.at-e.at) >= exemplarTenure
}

// leastRare returns the index of the oldest exemplar with the lowest rarity, or -1.
func (all *exemplars) leastRare() int {
	index := -1
	for i := range all.items {
		if index < 0 || all.items[i].rarity < all.items[index].rarity {
			index = i
		}
	}
	return index
}

// chargeExemplar takes the memory for another exemplar, if the zone may have it. The first need not
// fit the zone's share.
func (r *Recorder) chargeExemplar(all *exemplars, size int64) bool {
	fits := len(all.items) < maxZoneExemplars && all.bytes+size <= r.exemplarShare(all.owner)
	return (fits || len(all.items) == 0) && r.exemplarBytes.Take(all.owner, size)
}

func (r *Recorder) exemplarShare(owner fair.Owner) int64 {
	return shareOf(maxExemplarMemory, r.exemplarHolders.Load(), owner)
}

// rechargeExemplars moves the memory to a new owner, and drops what that has no room for.
func (r *Recorder) rechargeExemplars(all *exemplars, owner fair.Owner) {
	if all.owner == owner {
		return
	}
	for !r.exemplarBytes.Take(owner, all.bytes) && len(all.items) > 0 {
		r.removeExemplar(all, all.leastRare())
	}
	r.exemplarBytes.Release(all.owner, all.bytes)
	all.owner = owner
}

func (r *Recorder) removeExemplar(all *exemplars, i int) {
	size := all.items[i].size()
	r.exemplarBytes.Release(all.owner, size)
	all.items, all.bytes = slices.Delete(all.items, i, i+1), all.bytes-size
	if cap(all.items) > 2*len(all.items) {
		all.items = slices.Clone(all.items)
	}
}

// trimExemplars drops the exemplars that have expired or exceed the zone's share. s.mu must be held.
func (r *Recorder) trimExemplars(s *zoneState) {
	all := s.exemplars
	if all == nil {
		return
	}
	oldest := r.now().Add(-maxExemplarAge).UnixNano()
	for i := len(all.items) - 1; i >= 0; i-- {
		if s.optedOut || all.items[i].at < oldest {
			r.removeExemplar(all, i)
		}
	}
	for len(all.items) > 1 && all.bytes > r.exemplarShare(all.owner) {
		r.removeExemplar(all, all.leastRare())
	}
	if len(all.items) == 0 {
		s.exemplars = nil
	}
}

// dropExemplars releases those of a zone that is forgotten. s.mu must be held.
func (r *Recorder) dropExemplars(s *zoneState) {
	if all := s.exemplars; all != nil {
		r.exemplarBytes.Release(all.owner, all.bytes)
		s.exemplars = nil
	}
}

// exemplarSamples returns the exemplars that add something to the recent requests, oldest first. A
// recent success of the same kind and path is better evidence, unless its body is smaller. Replay
// would also take the two for different users who get the same page.
func exemplarSamples(kept []exemplar, recent []item) (samples []Sample) {
	if len(kept) == 0 {
		return nil
	}
	bodies := map[[2]uint64]int64{}
	for _, it := range recent {
		if it.status > 0 && it.status < http.StatusBadRequest {
			t := traitsOf(it.data)
			key := [2]uint64{t.kind, t.path}
			bodies[key] = max(bodies[key], t.body)
		}
	}
	for _, e := range kept {
		if body, seen := bodies[[2]uint64{e.kind, e.path}]; !seen || body < e.body {
			samples = append(samples, Sample{At: time.Unix(0, e.at), Every: 1, Volume: exemplarVolume, Status: int(e.status), Exemplar: true, data: e.data})
		}
	}
	slices.SortStableFunc(samples, func(a, b Sample) int { return a.At.Compare(b.At) })
	return samples
}
