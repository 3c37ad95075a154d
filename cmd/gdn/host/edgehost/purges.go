package edgehost

import (
	"context"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/releases"
	"github.com/guardyn-edge/guardyn/node"
	"github.com/guardyn-edge/guardyn/zone"
)

// purger applies purges to the cache, if there is one, and to the earlier releases of sites.
type purger struct {
	cache    *cache.Cache
	releases *releases.Tracker
	live     *edge.Live
}

// Purge implements node.Purger.
func (p purger) Purge(_ context.Context, ps []zone.Purge) error {
	p.releases.Purge(ps)
	if p.cache != nil {
		p.cache.Purge(withOtherSchemes(p.live.Load(), ps))
	}
	return nil
}

// withOtherSchemes purges both schemes of each URL whose site serves only one. The other alone would
// match nothing now, and an undo could bring back what was cached under it.
func withOtherSchemes(view *edge.View, ps []zone.Purge) []zone.Purge {
	if view == nil {
		return ps
	}
	ps = slices.Clone(ps)
	for i, p := range ps {
		if p.Kind != zone.PurgeURL {
			continue
		}
		ps[i].Values = slices.Clone(p.Values)
		for _, url := range p.Values {
			scheme, rest, _ := strings.Cut(url, "://")
			host, _, _ := strings.Cut(rest, "/")
			if servesOneScheme(view, host) {
				ps[i].Values = append(ps[i].Values, otherScheme[scheme]+"://"+rest)
			}
		}
	}
	return ps
}

var otherScheme = map[string]string{"http": "https", "https": "http"}

// servesOneScheme reports whether a host has no certificate or redirects to HTTPS.
func servesOneScheme(view *edge.View, host string) bool {
	certificate, z := view.Certificate(host)
	if certificate == nil {
		return true
	}
	site := z.Sites.Site(host)
	httpsOnly := site != nil && site.Config.HTTPSOnly
	return httpsOnly || z.Config.Settings.AlwaysHTTPS
}

// Floor implements node.Purger.
func (p purger) Floor(sequence uint64) {
	p.releases.Floor(sequence)
	if p.cache != nil {
		p.cache.Floor(sequence)
	}
}

// followPurges configures the agent to follow the purge log if the node has a cache or serves files.
func (e *Edge) followPurges(cfg *node.Config) {
	if e.cache != nil || e.files.store != nil {
		cfg.Purger, cfg.Purges = purger{e.cache, e.files.releases, &e.live}, e.source
	}
}

// Purge metrics, exported only if the cache is enabled. The sequence is omitted until the node
// knows its log position.
var (
	descPurgeSequence = desc("purge_sequence", "Sequence number up to which this node has applied every purge. Absent "+
		"until it has read the purge log.")
	descPurges        = desc("purges_total", "Purges applied by this node.")
	descPurgeFloors   = desc("purge_floors_total", "Full cache flushes caused by startup or missed purges.")
	descPurgeFailures = desc("purge_failures", "Consecutive failures to fetch or apply cache purges.")
)

func (e *Edge) collectPurges(gauge func(*prometheus.Desc, float64, ...string), count func(*prometheus.Desc, uint64, ...string)) {
	if e.cache == nil {
		return
	}
	s := e.agent.Status()
	if s.PurgesFollowed {
		gauge(descPurgeSequence, float64(s.PurgeSequence))
	}
	count(descPurges, s.Purges)
	count(descPurgeFloors, s.PurgeFloors)
	gauge(descPurgeFailures, float64(s.PurgeFailures))
}
