// Package replay evaluates sampled traffic against two views and reports the differences. It uses
// the code of the proxy and the DNS server, but contacts no origin and changes no counter or cache.
package replay

import (
	"cmp"
	"context"
	"crypto/x509"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/dns"
	"github.com/guardyn-edge/guardyn/edge/internal/traffic"
	"github.com/guardyn-edge/guardyn/internal/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// timeLimit is the time after which replay stops for each zone that has reached minSamples.
	timeLimit = time.Second
	// minSamples is the number of requests, and of queries, that are replayed for each zone even
	// after timeLimit.
	minSamples = minRedirected
)

// Comparison is a change to replay traffic against.
type Comparison struct {
	Before, After *edge.View
	// Now is the time at which certificates must be valid.
	Now time.Time
	// Roots holds the publicly trusted CAs. If nil, the system roots are used.
	Roots *x509.CertPool
}

// zoneRun holds the progress and results of one changed zone.
type zoneRun struct {
	*Comparison
	change            traffic.Change
	out               *evidence.Impact
	coverage          evidence.ZoneCoverage
	requests, queries []traffic.Sample // not yet replayed
	inherited         bool             // the samples belong to a parent, or to an earlier zone of the same name
	requestsDone      int
	queriesDone       int
	statuses          map[[3]string]int // the lowest from an origin, by method, host and path
	pages             *pageStatuses     // shared by all zones
	hosts             map[string]*hostRun
	limits            map[limitKey][]*replayed
	certificates      map[string]string // results of certificateProblem
}

// Run replays the samples of the changed zones. The zones take turns, with one request and one
// query per turn. Unless ctx ends, Run continues until each zone has reached minSamples or has no
// samples left. A slow node therefore takes longer but skips no zone.
func (c *Comparison) Run(ctx context.Context, recorder *traffic.Recorder) *evidence.Impact {
	return c.run(ctx, recorder, timeLimit)
}

func (c *Comparison) run(ctx context.Context, recorder *traffic.Recorder, limit time.Duration) *evidence.Impact {
	out := &evidence.Impact{Nodes: 1, Hosts: map[string]float64{}}
	var zones []*zoneRun
	pages := &pageStatuses{recorder, map[*edge.Zone]map[page]int{}}
	for _, change := range traffic.Changes(c.Before, c.After) {
		z := &zoneRun{Comparison: c, change: change, out: out, pages: pages, coverage: evidence.ZoneCoverage{Zone: change.Name()}}
		z.load(recorder)
		zones = append(zones, z)
	}
	end := time.Now().Add(limit)
	var comparer dns.Comparer
	for left := slices.Clone(zones); len(left) > 0 && ctx.Err() == nil; {
		left = slices.DeleteFunc(left, func(z *zoneRun) bool {
			return ctx.Err() != nil || !z.takeTurn(&comparer, !time.Now().Before(end))
		})
	}
	for _, z := range zones {
		z.reportLimits()
		z.reportHosts()
		z.reportCertificates()
		z.reportMailPolicies()
		out.Skipped += uint64(len(z.requests) + len(z.queries))
		out.Zones = append(out.Zones, z.coverage)
		if z.requestsDone == 0 && len(z.requests) > 0 || z.queriesDone == 0 && len(z.queries) > 0 {
			out.Unreplayed = append(out.Unreplayed, z.change.Name())
		}
	}
	return evidence.MergeImpact(out)
}

// takeTurn replays one request and one query. It returns false if the zone needs no more turns.
func (z *zoneRun) takeTurn(comparer *dns.Comparer, late bool) bool {
	request := (!late || z.requestsDone < minSamples) && z.nextRequest()
	query := (!late || z.queriesDone < minSamples) && z.nextQuery(comparer)
	return request || query
}

// load fetches the samples. A new zone uses those of its parent, which served its names until now.
func (z *zoneRun) load(recorder *traffic.Recorder) {
	source := z.Before.ZoneFor(z.change.Name())
	if source == nil {
		return
	}
	z.inherited = source.Config.ID != z.change.Zone().Config.ID
	z.coverage.OptedOut = source.Config.Settings.NoReplay
	z.requests, z.queries = recorder.Samples(source)
	for _, s := range [][]traffic.Sample{z.requests, z.queries} {
		rand.Shuffle(len(s), func(i, j int) { s[i], s[j] = s[j], s[i] })
	}
	// Replay a successful request first, because only such a request can show harm.
	if i := slices.IndexFunc(z.requests, func(s traffic.Sample) bool { return !s.Local && s.Status < http.StatusBadRequest }); i > 0 {
		z.requests[0], z.requests[i] = z.requests[i], z.requests[0]
	}
	if !slices.ContainsFunc(z.requests, func(s traffic.Sample) bool { return s.Local || s.Status == 0 }) {
		return
	}
	z.statuses = map[[3]string]int{}
	for _, s := range z.requests {
		if !s.Local && s.Status != 0 {
			r := s.Request()
			key := [3]string{r.Method, r.Host, r.Path}
			z.statuses[key] = min(s.Status, cmp.Or(z.statuses[key], s.Status))
		}
	}
}

// owns reports whether a name belongs to the changed zone, and not to its parent or child. now is
// the name's zone after the change.
func (z *zoneRun) owns(now *edge.Zone) bool { return z.change.After == nil || now == z.change.After }

// ownsQuery is like owns, but for a name in wire format. It also accepts an alias in an unchanged
// zone that leads into this one. An alias in another changed zone is replayed with that zone.
func (z *zoneRun) ownsQuery(name []byte) bool {
	was, _ := z.Before.ZoneForWire(name)
	now, _ := z.After.ZoneForWire(name)
	if was != z.Before.ZoneFor(z.change.Name()) {
		return was == now
	}
	return z.owns(now)
}

// nextQuery replays one query. It returns false if none was left.
func (z *zoneRun) nextQuery(comparer *dns.Comparer) bool {
	if len(z.queries) == 0 {
		return false
	}
	s := &z.queries[0]
	z.queries = z.queries[1:]
	wire, qtype := s.Question()
	if !z.ownsQuery(wire) {
		return true
	}
	z.coverage.Samples++
	z.queriesDone++
	z.out.Queries++
	was, now, differs := comparer.Compare(z.Before, z.After, wire, qtype)
	if !differs || was == now && !now.Positive() {
		return true
	}
	name := traffic.NameOf(wire)
	e := evidence.ImpactEffect{
		Kind: evidence.KindQuery, Zone: z.change.Name(), Name: z.change.Label(z.Before, name), Type: zone.RRType(qtype).String(),
		Before: string(was), After: string(now), Harmful: was.Positive() && !now.Positive(), Samples: 1, Volume: s.Volume,
	}
	if was == now {
		e.After = "different records"
	}
	// Replay cannot tell whether the other servers will answer for a name that is in use.
	e.Harmful = e.Harmful || was == traffic.Answered && now == traffic.Delegated
	if e.Harmful {
		e.Cause = z.change.LossCause(z.Before, name)
	}
	z.out.Effects = append(z.out.Effects, e)
	return true
}
