package events

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// Each rule, and each kind of event without a rule, may record Burst events at once, and then
	// one for each sampleInterval.
	Burst          = 30
	sampleInterval = 500 * time.Millisecond
	// countInterval is the least time between two reports of a zone's counts.
	countInterval = 5 * time.Second
	// idleAfter is how long the state of a zone without requests is retained.
	idleAfter = time.Minute
	// maxZones limits the zones that a node tracks at one time.
	maxZones = 20_000
	// Once a node has maxNodeCounts pairs of host and status, a zone can have only minZoneCounts.
	maxNodeCounts = 100_000
	minZoneCounts = 16
)

// Collector samples a node's events and counts its requests. It is safe for concurrent use.
type Collector struct {
	queue *Queue
	// zones maps a zone.ID to its *Zone. A later zone of the same name has another ID.
	zones             sync.Map
	zoneCount, counts atomic.Int64
	used              chan struct{} // signalled by a new zone or event
}

// NewCollector returns an empty Collector. owners may be nil.
func NewCollector(owners *fair.Owners) *Collector {
	c := &Collector{used: make(chan struct{}, 1)}
	c.queue = NewQueue(MaxReportEvents, owners, func(id zone.ID) {
		if z := c.Zone(id); z != nil {
			z.sampledOut.Add(1)
		}
	})
	return c
}

// Zone holds what a Collector knows about one zone.
type Zone struct {
	collector  *Collector
	id         zone.ID
	requests   atomic.Pointer[map[hostStatus]*counter] // writers replace the map
	rulesets   atomic.Pointer[[]ruleset]               // writers replace the slice
	byKind     [len(kinds)]sampler
	sampledOut atomic.Uint64
	bytes      atomic.Uint64
	offered    atomic.Uint64               // requests that SamplePath has counted exactly since the last report
	failed     [errorClasses]atomic.Uint64 // the same for SampleFailure
	busiest    atomic.Pointer[counter]     // saves most requests the lookup in requests
	dropped    atomic.Bool                 // the collector no longer has the zone

	mu       sync.Mutex // held by the writers above
	rules    map[RuleKey]*Rule
	paths    map[string]uint64 // see Counts.Paths
	writes   []WriteCount
	failures [errorClasses][]FailureCount

	taken, active time.Time // only Take uses these
}

// A counter has no total, so that a request costs one atomic addition unless it is a cache hit.
type counter struct {
	key     hostStatus
	hits    atomic.Uint32
	latency [evidence.LatencyBuckets]atomic.Uint32
}

func (c *counter) count(waited time.Duration, cacheHit bool) {
	c.latency[evidence.LatencyBucket(waited)].Add(1)
	if cacheHit {
		c.hits.Add(1)
	}
}

// take moves the counts to timing, and returns the number of requests.
func (c *counter) take(timing *evidence.TrafficSummary) (requests uint64) {
	timing.CacheHits += uint64(c.hits.Swap(0))
	for i := range c.latency {
		n := uint64(c.latency[i].Swap(0))
		timing.Latency[i] += n
		requests += n
	}
	return requests
}

// ruleset holds the state of each rule of a served ruleset, which it identifies by address.
type ruleset struct {
	first *zone.Rule
	rules []*Rule
}

// Rule holds what a Collector knows about one rule.
type Rule struct {
	key     RuleKey
	phase   zone.Phase
	action  zone.Action
	matches atomic.Uint64
	sampler sampler
}

// sampler is a token bucket, stored as the Unix time in nanoseconds at which it is full again.
type sampler struct{ full atomic.Int64 }

func (s *sampler) admit(at time.Time) bool {
	const interval, depth = int64(sampleInterval), Burst * int64(sampleInterval)
	for now := at.UnixNano(); ; {
		full := s.full.Load()
		next := max(full, now) + interval
		if next > now+2*depth { // the clock was set back
			next = now + depth
		}
		if next > now+depth {
			return false
		}
		if s.full.CompareAndSwap(full, next) {
			return true
		}
	}
}

// Zone returns the state of a zone, or nil if too many zones are active.
func (c *Collector) Zone(id zone.ID) *Zone {
	z, ok := c.zones.Load(id)
	if !ok {
		if c.zoneCount.Load() >= maxZones {
			return nil
		}
		fresh := &Zone{collector: c, id: id, rules: map[RuleKey]*Rule{}}
		fresh.requests.Store(new(map[hostStatus]*counter))
		fresh.rulesets.Store(new([]ruleset))
		if z, ok = c.zones.LoadOrStore(fresh.id, fresh); !ok {
			c.zoneCount.Add(1)
			c.wake()
		}
	}
	return z.(*Zone) //nolint:errcheck // the map holds nothing else
}

// CachedZone is like Zone, but saves the lookup by using cache, which belongs to the zone's ID and
// may be nil.
func (c *Collector) CachedZone(cache *atomic.Pointer[Zone], id zone.ID) *Zone {
	if cache == nil {
		return c.Zone(id)
	}
	z := cache.Load()
	if z == nil || z.collector != c || z.dropped.Load() {
		z = c.Zone(id)
		cache.Store(z)
	}
	return z
}

// Rule returns the state of served[index]. served is the zone's ruleset of phase in some view.
func (z *Zone) Rule(phase zone.Phase, served []zone.Rule, index int) *Rule {
	if rules := z.ruleset(served); rules != nil {
		return rules[index]
	}
	z.mu.Lock()
	defer z.mu.Unlock()
	if rules := z.ruleset(served); rules != nil {
		return rules[index]
	}
	set := ruleset{first: &served[0]}
	for i, key := range RuleKeys(z.id, phase, served) {
		if z.rules[key] == nil {
			z.rules[key] = &Rule{key: key, phase: phase, action: served[i].Action}
		}
		set.rules = append(set.rules, z.rules[key])
	}
	// Retain the phase's previous ruleset too, for the requests in flight.
	sets, previous := []ruleset{set}, 0
	for _, old := range *z.rulesets.Load() {
		if old.rules[0].phase == phase {
			if previous++; previous > 1 {
				continue
			}
		}
		sets = append(sets, old)
	}
	z.rulesets.Store(&sets)
	return set.rules[index]
}

func (z *Zone) ruleset(served []zone.Rule) []*Rule {
	for _, set := range *z.rulesets.Load() {
		if set.first == &served[0] {
			return set.rules
		}
	}
	return nil
}

// Matched counts a match.
func (r *Rule) Matched() { r.matches.Add(1) }

// CountTimed counts a request. Pass an empty host unless the zone names it, so that clients cannot fill
// the table.
func (z *Zone) CountTimed(host string, status int, waited time.Duration, cacheHit bool) {
	k := hostStatus{host, status}
	if c := z.busiest.Load(); c != nil && c.key == k {
		c.count(waited, cacheHit)
		return
	}
	table, limit := *z.requests.Load(), MaxZoneCounts
	c := table[k]
	if c == nil {
		if z.collector.counts.Load() >= maxNodeCounts {
			limit = minZoneCounts
		}
		if c = table[within(table, k, limit)]; c == nil {
			c = z.addCounter(k, limit)
		}
	}
	c.count(waited, cacheHit)
}

// CountBytes counts the body of a response.
func (z *Zone) CountBytes(n int64) { z.bytes.Add(uint64(n)) }

func (z *Zone) addCounter(k hostStatus, limit int) *counter {
	z.mu.Lock()
	defer z.mu.Unlock()
	table := *z.requests.Load()
	if k = within(table, k, limit); table[k] != nil {
		return table[k]
	}
	k.host = strings.Clone(k.host)
	next := map[hostStatus]*counter{k: {key: k}}
	maps.Copy(next, table)
	z.requests.Store(&next)
	z.collector.counts.Add(1)
	return next[k]
}

// Sample reports whether to Record an event, and otherwise counts it as sampled out. rule may be nil.
func (z *Zone) Sample(kind Kind, rule *Rule, now time.Time) bool {
	var admitted bool
	if rule != nil {
		admitted = rule.sampler.admit(now)
	} else {
		admitted = z.byKind[slices.Index(kinds[:], kind)].admit(now)
	}
	if !admitted {
		z.sampledOut.Add(1)
	}
	return admitted
}

// Record queues an event for the next report. rule may be nil.
func (z *Zone) Record(e Event, rule *Rule) {
	if rule != nil {
		e.Rule = RuleRef{Key: rule.key.String(), Phase: rule.phase, Action: rule.action}
	}
	z.collector.queue.Add(z.id, e.bounded())
	z.collector.wake() // a long request can outlast its Zone
}

// Take returns the queued events, and the counts of the zones that have waited longest. Calls must
// not overlap.
func (c *Collector) Take(now time.Time) Report {
	report := Report{Events: c.queue.Take(), Counts: map[zone.ID]Counts{}}
	var due []*Zone
	for _, v := range c.zones.Range {
		if z := v.(*Zone); now.Sub(z.taken) >= countInterval { //nolint:errcheck // the map holds nothing else
			due = append(due, z)
		}
	}
	slices.SortFunc(due, func(a, b *Zone) int { return cmp.Or(a.taken.Compare(b.taken), cmp.Compare(a.id, b.id)) })
	room := MaxReportCounts
	for _, z := range due {
		if room <= 2*MaxZoneCounts+(2+errorClasses)*maxZonePaths {
			break
		}
		switch counts := z.take(); {
		case counts.size() > 1 || counts.SampledOut > 0:
			report.Counts[z.id], room, z.taken, z.active = counts, room-counts.size(), now, now
		case z.active.IsZero():
			z.active = now
		case now.Sub(z.active) >= idleAfter:
			c.zones.Delete(z.id)
			c.zoneCount.Add(-1)
			z.dropped.Store(true)
			z.rulesets.Store(new([]ruleset)) // a cache must not keep the rules alive
		}
	}
	return report
}

// take returns and resets the zone's counts, and drops the counters that were not used.
func (z *Zone) take() Counts {
	z.mu.Lock()
	defer z.mu.Unlock()
	c, table := Counts{Bytes: z.bytes.Swap(0), SampledOut: z.sampledOut.Swap(0)}, *z.requests.Load()
	used := make(map[hostStatus]*counter, len(table))
	c.Timings = map[string]evidence.TrafficSummary{}
	for k, entry := range table {
		timing := c.Timings[k.host]
		if n := entry.take(&timing); n > 0 {
			c.Timings[k.host] = timing
			c.Requests, used[k] = append(c.Requests, RequestCount{k.host, k.status, n}), entry
		}
	}
	var busiest *counter
	if slices.SortFunc(c.Requests, largestFirst); len(c.Requests) > 0 {
		busiest = used[hostStatus{c.Requests[0].Host, c.Requests[0].Status}]
	}
	z.busiest.Store(busiest)
	z.requests.Store(&used)
	z.collector.counts.Add(int64(len(used) - len(table)))

	served := map[RuleKey]*Rule{}
	for _, set := range *z.rulesets.Load() {
		for _, r := range set.rules {
			served[r.key] = r
		}
	}
	c.Paths, z.paths = z.paths, nil
	c.Writes, z.writes = z.writes, nil
	z.offered.Store(0)
	for class := range errorClasses {
		c.Failures = append(c.Failures, z.failures[class]...)
		z.failures[class] = nil
		z.failed[class].Store(0)
	}
	c.Matches = map[string]uint64{}
	for key, r := range z.rules {
		// The rules beyond the limit retain their counts for the next report.
		if len(c.Matches) < MaxZoneCounts && r.matches.Load() > 0 {
			c.Matches[key.String()] = r.matches.Swap(0)
		}
	}
	z.rules = served
	return c
}

// Retry queues the events of a report that may not have arrived. Its counts are lost, because a
// second attempt could be counted twice.
func (c *Collector) Retry(r Report) {
	for id, list := range r.Events {
		c.queue.Add(id, list...)
	}
}
