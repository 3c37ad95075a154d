package evidence

import (
	"time"
)

// MaxSummaryZones limits the zones in a TrafficReport.
const MaxSummaryZones = 500

// LatencyBuckets is the length of TrafficSummary.Latency.
const LatencyBuckets = 16

// TrafficReport holds what a node has served since its previous report.
type TrafficReport struct {
	Zones map[string]TrafficSummary `json:"zones" doc:"The traffic of up to 500 zones, by zone ID."`
}

// TrafficSummary counts the traffic of one zone. It holds no names, paths or addresses.
type TrafficSummary struct {
	Status    [6]uint64              `json:"status,omitzero" doc:"Requests by the first digit of their status. Index 0 counts those without a response."`
	Latency   [LatencyBuckets]uint64 `json:"latency,omitzero" doc:"Requests by response time. Bucket i ends at 2^i ms, and the last one is unbounded."`
	CacheHits uint64                 `json:"cache_hits,omitzero" doc:"Requests served from the cache."`
	Queries   uint64                 `json:"queries,omitzero" doc:"DNS queries."`
}

// LatencyBucket returns the index of d in TrafficSummary.Latency.
func LatencyBucket(d time.Duration) (i int) {
	for i < LatencyBuckets-1 && d >= time.Millisecond<<i {
		i++
	}
	return i
}

// Add adds o to s. Counts saturate, so that a faulty node cannot overflow a sum.
func (s *TrafficSummary) Add(o TrafficSummary) {
	const most = 1 << 50
	add := func(to *uint64, n uint64) { *to = min(*to+min(n, most), most) }
	for i, n := range o.Status {
		add(&s.Status[i], n)
	}
	for i, n := range o.Latency {
		add(&s.Latency[i], n)
	}
	add(&s.CacheHits, o.CacheHits)
	add(&s.Queries, o.Queries)
}

// Requests returns the number of HTTP requests.
func (s TrafficSummary) Requests() (total uint64) {
	for _, n := range s.Status {
		total += n
	}
	return total
}

// Quantile estimates a latency quantile between 0 and 1 by interpolating within its bucket.
func (s TrafficSummary) Quantile(q float64) time.Duration {
	rank, lower := q*float64(s.Requests()), time.Duration(0)
	for i, n := range s.Latency {
		upper := time.Millisecond << i
		if n > 0 && rank <= float64(n) {
			return lower + time.Duration(float64(upper-lower)*rank/float64(n))
		}
		rank, lower = rank-float64(n), upper
	}
	return 0
}

// ZoneTraffic is the last hour of a zone's traffic on all nodes.
type ZoneTraffic struct {
	Start     time.Time        `json:"start" doc:"The start of the first minute."`
	Minutes   []TrafficSummary `json:"minutes" doc:"60 consecutive minutes. The last one is incomplete."`
	Rollbacks []TrafficMarker  `json:"rollbacks,omitempty" doc:"Those of the last ten rollbacks of all zones that changed this zone in the hour, newest first."`
}

// TrafficMarker is the moment at which a version went live.
type TrafficMarker struct {
	Version uint64    `json:"version" doc:"The version that went live."`
	At      time.Time `json:"at" doc:"When it went live."`
}
