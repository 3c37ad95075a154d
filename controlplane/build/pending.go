package build

import (
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone/exposure"
)

// AddPending adds the pending edits of one of its zones to c, if it has any.
func (pre *Preview) AddPending(c *change.Change, z snapshot.SelectedZone) (err error) {
	if !z.Pending || z.Held {
		return nil
	}
	content := change.ZoneContent{Add: z.Live == nil, Remove: z.Saved == nil}
	if !content.Remove {
		if content.Edits, err = change.Between(z.Live, z.Served); err != nil {
			return err
		}
		source, err := SourceOf(z.Saved, z.Served)
		if err != nil {
			return err
		}
		c.Content.Sources = append(c.Content.Sources, source)
	}
	if z.Served != nil && exposure.HasProtection(z.Served) {
		content.Base = change.ZoneHash(z.Live)
		c.Reference = model.Given(pre.Live, model.SnapshotRow{}).Version
	}
	c.AddZone(change.ZoneRef{ID: z.ID, Name: z.Name(), Workspace: z.Workspace}, content)
	return nil
}
