package traffic

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/ratelimit"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// This file keeps one heavy client from making other clients' failures look like the result of a
// change: by using up a limit that they share, or by improving the baseline with its own successes.

const (
	// maxSharedLimits limits the rate limit keys that are followed for one zone.
	maxSharedLimits = 512
	// Up to fewSuccesses of one client's successes always count for a path group.
	fewSuccesses = 10
	// A client counts as dominant only if at least minOthers other clients have succeeded too.
	minOthers = 3
	// A dominant client's share is measured again after every othersPerWindow requests from others.
	othersPerWindow = 20
)

type limitKey struct {
	limit ratelimit.Rule
	key   string
}

// Limiting must be called before a rate limit counts the request. It determines whether the limit
// would have been reached without the heaviest of the clients that share its key.
func (v *Visit) Limiting(rule *rules.Rule) {
	if v.request == nil {
		return
	}
	key, shared := "", rule.Parameters.Key != "" // by default, each client has its own counter
	if r := &v.request.Request; shared {
		errors, dryRun := r.Errors, r.DryRun
		r.DryRun = true // the limit itself reports a key that fails
		key, shared = rule.Key(r)
		r.Errors, r.DryRun = errors, dryRun
	}
	for _, w := range v.watched {
		w.update(func() {
			w.crowdedOut = shared && w.zone.witnesses.crowdedOut(rule, key, bucketOf(w.subject.client), v.start)
		})
	}
}

// crowdedOut counts a request against a limit. It reports whether another client is the heaviest
// under that key, and the rest stay within the limit. If a key was forgotten, its counts
// restart at zero, so the change is less likely to be blamed.
func (w *witnesses) crowdedOut(rule *rules.Rule, key string, bucket uint8, at time.Time) bool {
	k, period := limitKey{*rule.Limit, key[:min(len(key), 256)]}, time.Duration(rule.Parameters.Period)
	usage, ok := w.usage.get(k)
	if !ok {
		usage = new(periodic[evidence.ClientCounts])
	}
	k.key = strings.Clone(k.key) // it may be part of a large request
	w.usage.setWithin(k, usage, maxSharedLimits)
	usage.advance(at, period)
	usage.now.Count(bucket)
	// Estimate the counts of the last whole period.
	overlap := 1 - float64(at.UnixNano()%int64(period))/float64(period)
	var counts [evidence.ClientBuckets]float64
	var all float64
	for i := range counts {
		counts[i] = float64(usage.now[i]) + overlap*float64(usage.last[i])
		all += counts[i]
	}
	heaviest := slices.Max(counts[:])
	return counts[bucket] < heaviest && all-heaviest <= float64(rule.Parameters.Limit)
}

// groupCounts counts the requests of a path group.
type groupCounts struct {
	hostCounts
	successes evidence.ClientCounts
}

// add counts a request. usable is false if it has failed, whatever its status.
func (g *groupCounts) add(bucket uint8, c class, usable bool) {
	g.count(c, 0)
	if c == succeeded && usable {
		g.successes.Count(bucket)
	}
}

// weighed returns the counts with the heaviest client's successes limited to those of the next one.
func (g *groupCounts) weighed() evidence.TrafficCounts {
	var first, second uint32
	for _, n := range g.successes {
		first, second = max(first, n), max(second, min(first, n))
	}
	c, allowed := g.read(), max(second, fewSuccesses)
	c.Requests -= uint64(first - min(first, allowed))
	return c
}

// dominance follows the client that sent most of the successful requests in a host's baseline. Once that
// client sends fewer, the others' usual failures are a larger share of the traffic.
type dominance struct {
	bucket uint8
	// before is the ratio of the client's requests to all others before the change, and lowest is the
	// lowest ratio since then. Both are 0 if no client dominated.
	before, lowest float64
	own, others    float64 // in the current window
}

// volumes holds the sampled traffic of a host by client bucket.
type volumes struct {
	succeeded [evidence.ClientBuckets]float64
	all       float64
}

func (v *volumes) add(bucket uint8, c class, volume float64) {
	if v.all += volume; c == succeeded {
		v.succeeded[bucket] += volume
	}
}

// dominance returns the zero value unless one client had twice the successes of any other.
func (v *volumes) dominance() dominance {
	sorted := slices.Sorted(slices.Values(v.succeeded[:]))
	slices.Reverse(sorted)
	if sorted[minOthers] == 0 || sorted[0] < 2*sorted[1] {
		return dominance{}
	}
	odds := sorted[0] / (v.all - sorted[0])
	return dominance{bucket: uint8(slices.Index(v.succeeded[:], sorted[0])), before: odds, lowest: odds}
}

// count records a request that the change served.
func (d *dominance) count(bucket uint8, c class) {
	if d.lowest == 0 {
		return
	}
	if bucket == d.bucket && c == succeeded {
		d.own++
		return
	}
	// Allow two standard deviations, so that a client that continues as before changes little.
	d.others++
	d.lowest = min(d.lowest, (d.own+2*math.Sqrt(d.own+1))/d.others)
	if d.others == othersPerWindow {
		if d.own == 0 {
			d.lowest = 0
		}
		d.own, d.others = 0, 0
	}
}

// adjust removes from a baseline the successes that the dominant client no longer contributes.
func (d *dominance) adjust(c evidence.TrafficCounts) evidence.TrafficCounts {
	kept := uint64(math.Round(float64(c.Requests) * (1 + d.lowest) / (1 + d.before)))
	failed := c.Redirects + c.ClientErrors + c.ServerErrors + c.Abandoned + c.Refused
	c.Requests = min(c.Requests, max(kept, failed))
	for i, n := range c.Slow {
		c.Slow[i] = min(n, c.Requests)
	}
	return c
}
