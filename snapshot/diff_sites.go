package snapshot

import (
	"slices"

	"github.com/guardyn-edge/guardyn/internal/config/sitediff"
	"github.com/guardyn-edge/guardyn/zone"
)

// siteOptions adds a line for each changed option of a host in the zone that was old. served is false
// for a host that had no visitors to disrupt.
func (d *zoneDiff) siteOptions(old *zone.Zone, sign string, host zone.Name, served bool, changes []sitediff.Change) {
	for _, c := range changes {
		visited := served
		if !c.Takes.IsZero() {
			visited = slices.ContainsFunc(old.Records, func(r zone.Record) bool { return r.Name == c.Takes && directsTraffic(&r) })
		}
		d.line(kindBalancers, visited && c.Disruptive, "%s %s%s  %s", sign, host, c.Path, c.Text)
	}
}
