package build

import (
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/lint"
)

// siteWarnings warns of new site options that are probably mistakes. before is nil for a new zone.
func siteWarnings(before, z *zone.Zone) (warnings []snapshot.Problem) {
	for host, m := range lint.NewSiteMistakes(before, z) {
		warnings = append(warnings, snapshot.Problem{Zone: z.Name, ID: z.ID, Object: "site " + host.String(), Code: m.Code, Message: m.Message})
	}
	return warnings
}
