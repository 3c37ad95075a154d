package events

import (
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// OfHost returns the requests, paths, failures and timings of one host.
func OfHost(c Counts, host string) Counts {
	own := Counts{
		Requests: slices.DeleteFunc(slices.Clone(c.Requests), func(r RequestCount) bool { return r.Host != host }),
		Failures: slices.DeleteFunc(slices.Clone(c.Failures), func(f FailureCount) bool { return f.Host != host }),
		Paths:    maps.Clone(c.Paths),
		Timings:  map[string]evidence.TrafficSummary{host: c.Timings[host]},
	}
	maps.DeleteFunc(own.Paths, func(path string, _ uint64) bool { return !strings.HasPrefix(path, host+"/") })
	return own
}

// SummaryOf returns the requests of c by status class and latency. Nodes of an earlier release add to
// the first only.
func SummaryOf(c Counts) (s evidence.TrafficSummary) {
	for _, t := range c.Timings {
		s.Add(evidence.TrafficSummary{Latency: t.Latency, CacheHits: t.CacheHits})
	}
	for _, r := range c.Requests {
		class := min(r.Status/100, 5)
		if r.Status == statusClientLeft {
			class = 0
		}
		s.Status[class] += r.Count
	}
	return s
}

// sumTimings adds the timings of the hosts in requests, whose limit therefore applies to them too.
func sumTimings(a, b map[string]evidence.TrafficSummary, requests []RequestCount) map[string]evidence.TrafficSummary {
	sum := map[string]evidence.TrafficSummary{}
	for _, r := range requests {
		t := a[r.Host]
		t.Add(b[r.Host])
		if t != (evidence.TrafficSummary{}) {
			sum[r.Host] = t
		}
	}
	return sum
}
