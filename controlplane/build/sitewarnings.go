package build

import (
	"slices"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/deep"
	"github.com/guardyn-edge/guardyn/zone/lint"
	"github.com/guardyn-edge/guardyn/zone/pair"
)

// siteWarnings warns of new site options that are probably mistakes. before is nil for a new zone.
func siteWarnings(before, z *zone.Zone) (warnings []snapshot.Problem) {
	var live map[zone.Name]zone.LoadBalancer
	if before != nil {
		live = before.LoadBalancers
	}
	var edited []zone.Name
	pair.Differing(live, z.LoadBalancers, deep.EqualSites, func(host zone.Name) { edited = append(edited, host) })
	slices.SortFunc(edited, zone.Name.Compare)
	for _, host := range edited {
		for _, m := range lint.SiteMistakes(live[host], z.LoadBalancers[host]) {
			warnings = append(warnings, snapshot.Problem{Zone: z.Name, ID: z.ID, Object: "site " + host.String(), Code: m.Code, Message: m.Message})
		}
	}
	return warnings
}
