package events

import (
	"cmp"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// MaxZoneCounts limits a zone's pairs of host and status, and separately its rules, in one Counts.
const MaxZoneCounts = 500

// Counts holds a zone's requests by host, status, rule and path group.
type Counts struct {
	Requests   []RequestCount    `json:"requests,omitempty" doc:"Requests by host and status."`
	Matches    map[string]uint64 `json:"matches,omitempty" doc:"Matches by rule key."`
	Paths      map[string]uint64 `json:"paths,omitempty" doc:"Estimated successful requests by host and path group, such as www.example.com/blog."`
	Writes     []WriteCount      `json:"writes,omitempty" doc:"Requests with an unsafe method, by host and path group."`
	Bytes      uint64            `json:"bytes,omitzero" doc:"The size of the response bodies that were sent."`
	SampledOut uint64            `json:"sampled_out,omitzero" doc:"The events that were dropped."`

	Failures []FailureCount                     `json:"failures,omitempty" doc:"Requests with an error status, by host, path group and status."`
	Timings  map[string]evidence.TrafficSummary `json:"timings,omitempty" doc:"The latency and cache hits of the hosts in requests."`
}

// RequestCount counts the requests for one host that ended with one status.
type RequestCount struct {
	Host   string `json:"host,omitempty" doc:"The host. Absent for hosts that only a wildcard covers, and beyond the limit of counts."`
	Status int    `json:"status,omitzero" doc:"The status, or 499 if the client left first. Absent beyond the limit of counts."`
	Count  uint64 `json:"count" doc:"The number of requests."`
}

type hostStatus struct {
	host   string
	status int
}

// within returns k if table has it or has room for it, and otherwise a less specific key. The last
// quarter of the room is for statuses without a host.
func within[V any](table map[hostStatus]V, k hostStatus, limit int) hostStatus {
	if _, ok := table[k]; ok || len(table) < limit*3/4 {
		return k
	}
	k.host = ""
	if _, ok := table[k]; ok || len(table) < limit-1 {
		return k
	}
	return hostStatus{}
}

func (c Counts) size() int {
	return 1 + len(c.Requests) + len(c.Matches) + len(c.Paths) + len(c.Writes) + len(c.Failures)
}

func (c Counts) valid() bool {
	for key := range c.Matches {
		if !validKey(key) {
			return false
		}
	}
	if slices.ContainsFunc(c.Writes, func(w WriteCount) bool { return !w.valid() }) {
		return false
	}
	if slices.ContainsFunc(c.Failures, func(f FailureCount) bool { return !f.valid() }) {
		return false
	}
	return validPaths(c.Paths) && !slices.ContainsFunc(c.Requests, func(r RequestCount) bool {
		return len(r.Host) > maxHost || !safetext.IsPrintable(r.Host) || r.Status < 0 || r.Status > 999
	})
}

// add saturates, so that a faulty node cannot overflow a sum.
func add(x, y uint64) uint64 { return min(x+min(y, 1<<50), 1<<50) }

// Sum adds two Counts without modifying them. The result has the largest request counts first. It
// has at most limit of them and limit rules, unless a has more, and the limit busiest paths.
func Sum(a, b Counts, limit int) Counts {
	requests := make(map[hostStatus]uint64, len(a.Requests))
	for _, r := range a.Requests {
		requests[hostStatus{r.Host, r.Status}] = r.Count
	}
	for _, r := range slices.SortedFunc(slices.Values(b.Requests), largestFirst) {
		k := within(requests, hostStatus{r.Host, r.Status}, limit)
		requests[k] = add(requests[k], r.Count)
	}
	sum := Counts{Matches: map[string]uint64{}, Bytes: add(a.Bytes, b.Bytes), SampledOut: add(a.SampledOut, b.SampledOut)}
	for k, n := range requests {
		sum.Requests = append(sum.Requests, RequestCount{k.host, k.status, n})
	}
	slices.SortFunc(sum.Requests, largestFirst)
	sum.Paths = sumPaths(a.Paths, b.Paths, limit)
	sum.Writes = sumWrites(a.Writes, b.Writes, limit)
	sum.Failures = sumFailures(a.Failures, b.Failures, limit)
	sum.Timings = sumTimings(a.Timings, b.Timings, sum.Requests)
	maps.Copy(sum.Matches, a.Matches)
	for key, n := range b.Matches {
		if _, ok := sum.Matches[key]; ok || len(sum.Matches) < limit {
			sum.Matches[key] = add(sum.Matches[key], n)
		}
	}
	return sum
}

func largestFirst(a, b RequestCount) int {
	return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Host, b.Host), cmp.Compare(a.Status, b.Status))
}
