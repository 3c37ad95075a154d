package build

import (
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/lint"
)

// mistakeWarnings warns of new records and site options that are probably mistakes. Package snapshot
// cannot do this, because the list of top-level domains depends on net/http. old may be nil.
func mistakeWarnings(old, next *snapshot.Snapshot) (warnings []snapshot.Problem) {
	hosted := func(n zone.Name) bool {
		for z := range next.Zones() {
			if n.Under(z.Name) {
				return true
			}
		}
		return false
	}
	changed := next
	if old != nil {
		changed, _ = next.Changes(old)
	}
	for z := range changed.Zones() {
		var before *zone.Zone
		if old != nil {
			before = old.Zone(z.ID)
		}
		for _, m := range lint.RecordMistakes(before, z, hosted) {
			warnings = append(warnings, snapshot.Problem{
				Zone: z.Name, ID: z.ID, Object: "record " + m.Record.Name.In(z.Name) + " " + m.Record.Type.String(), Code: m.Code, Message: m.Message,
			})
		}
		warnings = append(warnings, siteWarnings(before, z)...)
	}
	return warnings
}
