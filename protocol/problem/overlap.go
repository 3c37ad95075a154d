package problem

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

// Overlap says that a node still serves the assets of a site's previous release. That is intended, so
// it is not a problem, but a user who removes a file must be able to see it.
type Overlap struct {
	Host      string    `json:"host" doc:"The site."`
	Prefix    string    `json:"prefix,omitempty" doc:"The path prefix that has the directory, if any."`
	Directory string    `json:"directory" doc:"The previous directory."`
	Version   uint64    `json:"version,omitzero" doc:"The version that replaced it, if known."`
	Until     time.Time `json:"until" doc:"When the node stops serving it."`
}

// Compare orders overlaps by site, prefix and directory.
func (o Overlap) Compare(p Overlap) int {
	return cmp.Or(cmp.Compare(o.Host, p.Host), cmp.Compare(o.Prefix, p.Prefix), cmp.Compare(o.Directory, p.Directory))
}

// AddOverlap adds an overlap of a zone to r.
func AddOverlap(r *Report, zoneID string, o Overlap) {
	r.edit(zoneID, func(s *Share) { s.Overlaps = append(s.Overlaps, o) })
}

type zoneOverlap struct {
	zoneID string
	Overlap
}

// newestOverlaps returns up to limit cleaned overlaps of r. Workspaces take turns.
func (r *Report) newestOverlaps(limit int, owners *fair.Owners) (all []zoneOverlap) {
	for _, id := range slices.Sorted(maps.Keys(r.Zones)) {
		for _, o := range r.Zones[id].Overlaps {
			for _, s := range []*string{&o.Host, &o.Prefix, &o.Directory} {
				*s = safetext.Clip(safetext.Blank(*s), MaxText)
			}
			o.Until = o.Until.UTC().Truncate(time.Second)
			all = append(all, zoneOverlap{id, o})
		}
	}
	slices.SortStableFunc(all, func(a, b zoneOverlap) int { return cmp.Or(b.Until.Compare(a.Until), a.Compare(b.Overlap)) })
	fair.Interleave(all, func(o zoneOverlap) fair.Owner { return owners.Of(zone.ID(o.zoneID)) })
	return all[:min(len(all), limit)]
}
