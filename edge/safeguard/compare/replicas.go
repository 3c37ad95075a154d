package compare

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/edge/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// The list has no query strings, so without recent samples a comparison misses most of an API. If the
// change adds an origin to the old ones, they all serve visitors and must agree. Their comparison
// can then wait for the samples. After a move it cannot, because the old server may have been retired.

const (
	// replicaTime is how long after the change the origins are compared.
	replicaTime = 10 * time.Minute
	// replicaURLs limits the URLs of one round. All rounds together have maxZoneURLs.
	replicaURLs = 4
)

// Replicas compares the origins that a change adds to a pool with those that remain. It is not safe for
// concurrent use.
type Replicas struct {
	// Hosts holds the hosts whose pools have gained an origin.
	Hosts []string

	newPlan  func() *plan
	until    time.Time
	compared map[string]bool // by URL
	harm     []evidence.ImpactEffect
}

// Replicas returns nil unless the change adds an origin to a pool of a zone that has no recent samples.
func (b *Backends) Replicas(c *replay.Comparison, recorder *traffic.Recorder, change traffic.Change) *Replicas {
	if !mayChangeForwarding(change) || change.After.Config.Settings.NoCompare {
		return nil
	}
	samples, _ := recorder.Samples(change.Before)
	if slices.ContainsFunc(samples, func(s traffic.Sample) bool { return !s.Exemplar }) {
		return nil
	}
	r := &Replicas{until: time.Now().Add(replicaTime), compared: map[string]bool{}}
	r.newPlan = func() *plan { return b.newPlan(c, recorder, replay.NewPages(c, recorder), change) }
	p := r.newPlan()
	for _, host := range p.existingHosts() {
		page := frontPageOf(c.Before, host)
		if route := p.routeOf(&page); route != nil && route.addsReplica() {
			r.Hosts = append(r.Hosts, host)
		}
	}
	if r.Hosts == nil {
		return nil
	}
	return r
}

// addsReplica reports whether the request gains an origin and keeps all that it had.
func (r *route) addsReplica() bool {
	if len(r.fresh) == 0 {
		return false
	}
	lost, _ := freshOrigins(r.after.Forwarding, r.before.Forwarding)
	return len(lost) == 0 && len(replay.PrimaryOrigins(r.before.Forwarding)) > 0
}

// Compare requests a few URLs that have become public since the last call, and returns all harm so far.
func (r *Replicas) Compare(ctx context.Context) []evidence.ImpactEffect {
	left := maxZoneURLs - len(r.compared)
	if r.harm != nil || left <= 0 || time.Now().After(r.until) {
		return r.harm
	}
	ctx, cancel := context.WithTimeout(ctx, finishTimeout)
	defer cancel()
	p := r.newPlan()
	p.addForwarded(ctx)
	p.cases = slices.DeleteFunc(p.cases, func(c *urlCase) bool {
		isNew := c.request.Query != "" && c.visited && !r.compared[c.url]
		return !isNew || !c.replica
	})
	p.cases = p.cases[:min(len(p.cases), left, replicaURLs)]
	p.connects, p.scans = nil, nil
	p.urls, p.patient, p.mayContact = len(p.cases), true, true
	p.run(ctx)
	all := findings{}
	for _, c := range p.cases {
		r.compared[c.url] = true
		// The counts of the bake show whether an origin fails.
		if c.harm != nil && c.harm.kind == harmContent {
			p.addHarm(all, c)
		}
	}
	for _, found := range all {
		r.harm = append(r.harm, found.effect)
	}
	return r.harm
}
