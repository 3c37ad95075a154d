// Package compare sends a few requests to the old and the new backends of a change, and reports
// harmful differences between their responses. It runs before any visitor reaches a new backend.
package compare

import (
	"context"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
)

// Limits on the comparison of backends, for one node.
const (
	maxZoneURLs = 20
	// maxConnects limits the new origins to which one comparison connects.
	maxConnects = 200
	// A zone can have burstURLs compared at once, and then one in each urlInterval.
	burstURLs   = 120
	urlInterval = 500 * time.Millisecond
	// A result is reused for passLifetime if it found no harm. A failure is soon checked again,
	// because its author may have just started the backend.
	passLifetime    = 30 * time.Second
	failureLifetime = 3 * time.Second
)

// Backends runs a node's comparisons. The zero value is ready to use, and it is safe for concurrent
// use.
type Backends struct {
	mu    sync.Mutex
	zones map[zone.ID]*recent
}

// recent holds a zone's last result and its rate limit.
type recent struct {
	key      [32]byte
	result   *evidence.Impact
	expires  time.Time
	failed   map[string]bool // URLs that showed harm; they go first the next time
	refilled time.Time       // when the zone has burstURLs again
}

// Compare returns what the comparison adds to the result of c.Run. It calls budget, at most once, if
// it has anything to compare. budget returns the number of URLs for all zones.
func (b *Backends) Compare(ctx context.Context, c *replay.Comparison, recorder *traffic.Recorder, budget func() int) *evidence.Impact {
	var results []*evidence.Impact
	var pending []*plan
	pages := replay.NewPages(c, recorder)
	for _, change := range traffic.Changes(c.Before, c.After) {
		if unusable := checkDirectories(ctx, change, recorder); unusable != nil {
			results = append(results, unusable)
			continue // each URL would only repeat the fault, and be remembered after it is repaired
		}
		if !mayChangeForwarding(change) {
			continue
		}
		p := &plan{Comparison: c, change: change, pages: pages, recorder: recorder}
		p.build(ctx)
		if change.After.Config.Settings.NoCompare || len(p.cases)+len(p.connects) == 0 {
			results = append(results, p.result())
		} else if known := b.recall(p); known != nil {
			results = append(results, known)
		} else {
			pending = append(pending, p)
		}
	}
	if len(pending) > 0 {
		b.allot(pending, budget())
	}
	var running sync.WaitGroup
	for _, p := range pending {
		running.Go(func() { p.run(ctx) })
	}
	running.Wait()
	for _, p := range pending {
		results = append(results, b.remember(p))
	}
	return evidence.MergeImpact(results...)
}

// mayChangeForwarding reports whether an existing zone differs in something that can decide where a
// request goes, or in what form. A new zone has no old backend, and must not use another's samples.
func mayChangeForwarding(c traffic.Change) bool {
	if c.Before == nil || c.After == nil || c.Before.Config.ID != c.After.Config.ID {
		return false
	}
	if c.Edits().Affect(settings.Forwarding) {
		return true
	}
	relevant := func(z *zone.Zone) []any {
		rules := maps.Clone(z.Rulesets)
		maps.DeleteFunc(rules, func(p zone.Phase, _ []zone.Rule) bool {
			return p == zone.PhaseTransformResponse || p == zone.PhaseCache
		})
		if len(rules) == 0 {
			rules = nil
		}
		var proxied []zone.Record
		for _, r := range z.Records {
			if r.Proxied {
				proxied = append(proxied, r)
			}
		}
		return []any{rules, proxied, z.Lists, z.Functions}
	}
	return !reflect.DeepEqual(relevant(c.Before.Config), relevant(c.After.Config))
}

// recall returns the result of an equal plan, if it is recent. Otherwise it returns nil.
func (b *Backends) recall(p *plan) *evidence.Impact {
	// Traffic to a new part of the site makes a different plan.
	var groups []string
	for _, c := range p.cases {
		groups = append(groups, c.group.String())
	}
	slices.Sort(groups)
	h := blake3.New()
	_ = json.MarshalWrite(h, []any{p.change.Before.Config, p.change.After.Config, slices.Compact(groups)}, json.Deterministic(true)) // as in a snapshot
	h.Sum(p.key[:0])

	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.zones[p.change.After.Config.ID]
	if r == nil {
		return nil
	}
	if r.key == p.key && time.Now().Before(r.expires) {
		return r.result
	}
	slices.SortStableFunc(p.cases, func(x, y *urlCase) int { return trueFirst(r.failed[x.url], r.failed[y.url]) })
	return nil
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// allot divides a number of URLs among the plans, which take turns. Nodes use different orders, so
// that the fleet covers more zones than one node can.
func (b *Backends) allot(plans []*plan, urls int) {
	if urls <= 0 {
		return
	}
	rand.Shuffle(len(plans), func(i, j int) { plans[i], plans[j] = plans[j], plans[i] })
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(b.zones, func(_ zone.ID, r *recent) bool { return now.After(r.refilled) && now.After(r.expires) })
	connects := maxConnects
	for turn := range max(maxZoneURLs, maxConnects) {
		for _, p := range plans {
			r := b.recentOf(p, now)
			// Each comparison leaves half of what is available, so that the next one is not blind.
			available := burstURLs - int(r.refilled.Sub(now)/urlInterval)
			if available <= p.urls {
				continue
			}
			if turn < min(len(p.cases), maxZoneURLs) && urls > 0 {
				p.urls, urls, r.refilled = p.urls+1, urls-1, r.refilled.Add(urlInterval)
			} else if turn == 0 {
				r.refilled = r.refilled.Add(urlInterval) // for the connections
			}
			if turn < len(p.connects) && connects > 0 {
				p.origins, connects = p.origins+1, connects-1
			}
		}
	}
}

func (b *Backends) recentOf(p *plan, now time.Time) *recent {
	id := p.change.After.Config.ID
	if b.zones == nil {
		b.zones = map[zone.ID]*recent{}
	}
	if b.zones[id] == nil {
		b.zones[id] = new(recent)
	}
	if b.zones[id].refilled.Before(now) {
		b.zones[id].refilled = now
	}
	return b.zones[id]
}

// remember returns the result of a finished plan, and caches it for later comparisons.
func (b *Backends) remember(p *plan) *evidence.Impact {
	result := p.result()
	if p.urls+p.origins == 0 {
		return result
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	r := b.recentOf(p, now)
	r.key, r.result, r.expires, r.failed = p.key, result, now.Add(passLifetime), map[string]bool{}
	for _, c := range p.cases {
		if c.harm != nil {
			r.failed[c.url] = true
		}
	}
	harmful := slices.ContainsFunc(result.Effects, func(e evidence.ImpactEffect) bool { return e.Harmful })
	oldFailed := slices.ContainsFunc(p.cases, func(c *urlCase) bool { return c.gap == gapOldFailed })
	// If the old backend failed, nothing is known about the new one.
	if harmful || oldFailed {
		r.expires = now.Add(failureLifetime)
	}
	return result
}
