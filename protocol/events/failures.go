package events

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"
)

// FailureCount counts the requests for one path group that ended with one error status. It is a
// statistic for people. Whether those failures are a problem is for a node's table of outcomes to decide.
type FailureCount struct {
	Host   string    `json:"host,omitempty" doc:"The host. Absent for hosts that only a wildcard covers."`
	Group  string    `json:"group" doc:"The first segment of the path. One that looks like an identifier is *."`
	Status int       `json:"status" doc:"The status, from 400."`
	Count  uint64    `json:"count" doc:"The number of requests, which is an estimate if there are many."`
	First  time.Time `json:"first,omitzero" doc:"When the first of them was reported, by the database's clock."`
	Last   time.Time `json:"last,omitzero" doc:"When the last of them was reported."`
}

const (
	// maxFailures limits the FailureCounts of a sum.
	maxFailures = 64
	// Client and server errors have separate limits on a node, so that a scanner cannot hide an outage.
	errorClasses = 2
)

func errorClass(status int) int {
	if status >= http.StatusInternalServerError {
		return 1
	}
	return 0
}

func (f FailureCount) sameRequests(o FailureCount) bool {
	return f.Status == o.Status && f.Group == o.Group && f.Host == o.Host
}

func (f FailureCount) valid() bool {
	return validPath(f.Host+f.Group) && f.Status >= 0 && f.Status <= 999
}

// SampleFailure is like SamplePath for a request with an error status.
func (z *Zone) SampleFailure(status int) uint64 { return weigh(&z.failed[errorClass(status)]) }

// CountFailure is like CountPath for a request with an error status.
func (z *Zone) CountFailure(host, group string, status int, requests uint64) {
	if !strings.HasPrefix(group, "/") {
		return
	}
	z.mu.Lock()
	defer z.mu.Unlock()
	table := &z.failures[errorClass(status)]
	at := slices.IndexFunc(*table, FailureCount{Host: host, Group: group, Status: status}.sameRequests)
	switch {
	case at >= 0:
		(*table)[at].Count += requests
	case len(*table) < maxZonePaths:
		*table = append(*table, FailureCount{Host: strings.Clone(host), Group: strings.Clone(group), Status: status, Count: requests})
	}
}

// sumFailures adds two tables without modifying them. The result has server errors first, and then the
// largest counts.
func sumFailures(a, b []FailureCount, limit int) []FailureCount {
	sum := slices.Clone(a)
	for _, f := range b[:min(len(b), maxFailures)] {
		at := slices.IndexFunc(sum, f.sameRequests)
		if at < 0 {
			sum = append(sum, f)
			continue
		}
		known := &sum[at]
		known.Count = add(known.Count, f.Count)
		if f.First.Before(known.First) {
			known.First = f.First
		}
		if f.Last.After(known.Last) {
			known.Last = f.Last
		}
	}
	slices.SortStableFunc(sum, func(a, b FailureCount) int {
		return cmp.Or(errorClass(b.Status)-errorClass(a.Status), cmp.Compare(b.Count, a.Count))
	})
	return sum[:min(len(sum), limit, maxFailures)]
}
