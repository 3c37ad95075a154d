package zonecmd

import (
	"context"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone"
)

// warnAboutRecords prints the build's warnings about a record set that was just saved. It ignores
// errors, because the edit has succeeded and the plan repeats the warnings.
func (a *Commands) warnAboutRecords(ctx context.Context, c *client.Client, zoneRef, name, rrtype string) {
	t, _ := zone.ParseRRType(rrtype) // the control plane has accepted it
	status, err := c.ZoneStatus(ctx, zoneRef)
	if err != nil {
		return
	}
	for _, z := range status.Zones.Items {
		apex, _ := zone.ParseName(z.Name)
		owner, err := zone.ParseNameIn(apex, name)
		if err != nil {
			continue
		}
		object := "record " + zone.Record{Name: owner, Type: t}.Label(apex)
		for _, w := range z.Warnings {
			if w.Object == object {
				a.Notef("warning: %s\n", safetext.Terminal(w.Message))
			}
		}
	}
}
