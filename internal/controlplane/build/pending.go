package build

import (
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// AddPending adds the pending edits of a zone to c, if it has any.
func AddPending(c *change.Change, z snapshot.SelectedZone) (err error) {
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
	c.AddZone(change.ZoneRef{ID: z.ID, Name: z.Name(), Workspace: z.Workspace}, content)
	return nil
}
