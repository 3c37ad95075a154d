package events

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

const (
	// maxZonePaths limits a zone's path groups in one report of a node.
	maxZonePaths = 16
	// After exactPaths requests for a zone in one report, one in pathSampling is counted.
	exactPaths   = 128
	pathSampling = 32
)

// PathCount counts the successful requests for one path group.
type PathCount struct {
	Path  string `json:"path" doc:"The host, if the zone names it, and the first segment of the path. A segment that looks like an identifier is *."`
	Count uint64 `json:"count" doc:"The number of requests, which is an estimate for a busy zone."`
}

// SamplePath decides whether to count a request's path. It returns the weight to pass to CountPath, or 0
// to skip the request. Sampling keeps a busy zone's requests from waiting for its lock.
func (z *Zone) SamplePath() uint64 { return weigh(&z.offered) }

// weigh samples a request. exact counts those that were counted exactly.
func weigh(exact *atomic.Uint64) uint64 {
	switch {
	case exact.Load() < exactPaths:
		exact.Add(1)
		return 1
	case rand.Uint32N(pathSampling) == 0:
		return pathSampling
	}
	return 0
}

// CountPath counts requests for a path group. The table holds the first groups of each report, which
// are likely to include the busiest.
func (z *Zone) CountPath(host, group string, requests uint64) {
	if !strings.HasPrefix(group, "/") { // as for OPTIONS *
		return
	}
	// Unlike a concatenation, this never shares memory with the connection.
	key := string(slices.Concat([]byte(host), []byte(group)))
	z.mu.Lock()
	defer z.mu.Unlock()
	if z.paths == nil {
		z.paths = map[string]uint64{}
	}
	if _, known := z.paths[key]; known || len(z.paths) < maxZonePaths {
		z.paths[key] += requests
	}
}

func validPaths(paths map[string]uint64) bool {
	for path := range paths {
		if !validPath(path) {
			return false
		}
	}
	return true
}

func validPath(path string) bool { return len(path) <= 2*maxHost && safetext.IsPrintable(path) }

// RankPaths lists the counts of Counts.Paths, largest first.
func RankPaths(paths map[string]uint64) (ranked []PathCount) {
	for path, n := range paths {
		ranked = append(ranked, PathCount{path, n})
	}
	slices.SortFunc(ranked, func(a, b PathCount) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Path, b.Path))
	})
	return ranked
}

// sumPaths adds two tables without modifying them, and returns the limit largest counts.
func sumPaths(a, b map[string]uint64, limit int) map[string]uint64 {
	if len(b) == 0 {
		return a
	}
	sum := make(map[string]uint64, len(a))
	maps.Copy(sum, a)
	for path, n := range b {
		sum[path] = add(sum[path], n)
	}
	if len(sum) > limit {
		for _, p := range RankPaths(sum)[limit:] {
			delete(sum, p.Path)
		}
	}
	return sum
}
