package compare

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/edge/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// finishTimeout limits a comparison in a trial, so that it ends within the trial's own limit.
const finishTimeout = 8 * time.Second

// unfinished describes a comparison whose time ran out before it had run the URLs that it was allotted.
type unfinished struct {
	configs  [32]byte // see plan.configs
	urls     int
	hosts    []string
	reported []evidence.ImpactEffect
}

// unfinishedPart returns nil if the plan had enough time.
func (p *plan) unfinishedPart(result *evidence.Impact) *unfinished {
	var hosts []string
	for _, c := range p.cases {
		tooSlow := c.gap == gapOldFailed && c.old[len(c.old)-1].Hung
		if (c.gap == gapTime || tooSlow) && !slices.Contains(hosts, c.group.host) {
			hosts = append(hosts, c.group.host)
		}
	}
	for _, c := range p.files {
		if c.gap == gapTime && !slices.Contains(hosts, c.route.host) {
			hosts = append(hosts, c.route.host)
		}
	}
	if hosts == nil {
		return nil
	}
	return &unfinished{configs: p.configs(), urls: p.urls, hosts: hosts, reported: result.Effects}
}

// Unfinished returns the hosts of a change whose comparison ran out of time on this node, and a function
// that repeats it with more time. That returns the harm which the first comparison did not report.
func (b *Backends) Unfinished(c *replay.Comparison, recorder *traffic.Recorder, change traffic.Change) ([]string, func(context.Context) []evidence.ImpactEffect) {
	var left *unfinished
	b.mu.Lock()
	if r := b.zones[change.Zone().Config.ID]; r != nil {
		left = r.unfinished
	}
	b.mu.Unlock()
	if left == nil || !mayChangeForwarding(change) {
		return nil, nil
	}
	p := b.newPlan(c, recorder, replay.NewPages(c, recorder), change)
	if p.configs() != left.configs {
		return nil, nil
	}
	return left.hosts, func(ctx context.Context) []evidence.ImpactEffect {
		ctx, cancel := context.WithTimeout(ctx, finishTimeout)
		defer cancel()
		p.addForwarded(ctx)
		p.addFiles(ctx)
		p.urls, p.patient, p.mayContact = min(left.urls, len(p.cases)), true, true
		p.run(ctx)
		return slices.DeleteFunc(p.result().Effects, func(e evidence.ImpactEffect) bool {
			isReported := slices.ContainsFunc(left.reported, func(other evidence.ImpactEffect) bool { return other.ID == e.ID })
			// Only the new backend has visitors by now, and the trial measures their response times.
			return !e.Harmful || isReported || e.Kind == evidence.KindLatency
		})
	}
}
