package traffic

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

// unreported counts a zone's traffic since its last summary. The counts by host cannot be used for
// this, because they decay and restart with each change.
type unreported struct {
	queries atomic.Uint32
	http    atomic.Pointer[unreportedHTTP] // nil while the zone is idle
}

// maxUnreportedHTTP limits the zones whose requests are counted at one time, to bound memory.
const maxUnreportedHTTP = 20_000

type unreportedHTTP struct {
	status  [6]atomic.Uint32
	latency [evidence.LatencyBuckets]atomic.Uint32
	hits    atomic.Uint32
}

func (u *unreported) countRequest(inUse *atomic.Int64, status int, waited time.Duration, cacheHit bool) {
	if u.http.Load() == nil && inUse.Load() < maxUnreportedHTTP && u.http.CompareAndSwap(nil, new(unreportedHTTP)) {
		inUse.Add(1)
	}
	if status == StatusAbandoned {
		status = 0
	}
	h := u.http.Load()
	if h == nil {
		return
	}
	h.status[min(status/100, 5)].Add(1)
	h.latency[evidence.LatencyBucket(waited)].Add(1)
	if cacheHit {
		h.hits.Add(1)
	}
}

func (u *unreported) volume() uint64 {
	n := uint64(u.queries.Load())
	if h := u.http.Load(); h != nil {
		for i := range h.status {
			n += uint64(h.status[i].Load())
		}
	}
	return n
}

func (u *unreported) take() (s evidence.TrafficSummary) {
	s.Queries = uint64(u.queries.Swap(0))
	if h := u.http.Load(); h != nil {
		s.CacheHits = uint64(h.hits.Swap(0))
		for i := range h.status {
			s.Status[i] = uint64(h.status[i].Swap(0))
		}
		for i := range h.latency {
			s.Latency[i] = uint64(h.latency[i].Swap(0))
		}
	}
	return s
}

// TakeSummary returns and resets the counts of up to evidence.MaxSummaryZones zones. If more zones
// have traffic, it fills half of the report with the busiest and the other half at random. Omitted
// zones retain their counts for a later call.
func (r *Recorder) TakeSummary() evidence.TrafficReport {
	type candidate struct {
		zone   zone.ID
		counts *unreported
		volume uint64
	}
	var active []candidate
	var inUse int64
	r.mu.Lock()
	for id, s := range r.zones {
		if n := s.unreported.volume(); n > 0 {
			active = append(active, candidate{id, &s.unreported, n})
		} else {
			s.unreported.http.Store(nil)
		}
		if s.unreported.http.Load() != nil {
			inUse++
		}
	}
	r.unreportedHTTP.Store(inUse)
	r.mu.Unlock()
	if len(active) > evidence.MaxSummaryZones {
		slices.SortFunc(active, func(a, b candidate) int { return cmp.Compare(b.volume, a.volume) })
		rest := active[evidence.MaxSummaryZones/2:]
		rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
		active = active[:evidence.MaxSummaryZones]
	}
	report := evidence.TrafficReport{Zones: make(map[string]evidence.TrafficSummary, len(active))}
	for _, c := range active {
		report.Zones[string(c.zone)] = c.counts.take()
	}
	return report
}

// CountedLatency returns the response latency of a request that ends at the given time.
func CountedLatency(v *Visit, end time.Time) time.Duration {
	switch {
	case v.recorder == nil: // it was refused before the visit began
		return 0
	case v.waited != 0:
		return v.waited
	}
	return end.Sub(v.start)
}
