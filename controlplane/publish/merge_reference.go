package publish

import (
	"context"
	"errors"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
)

// readReferences sets mg.references. Opening a version is slow, so it does that only for a zone that gets
// another backend, or in which an undo lifts a protection.
func (m *merger) readReferences(ctx context.Context, mg *merged) (err error) {
	mg.references = map[zone.ID]reference{}
	for _, c := range mg.changes {
		for i, z := range c.Zones {
			if bake := mg.zones[z.ID].bake; bake != nil {
				mg.references[z.ID] = reference{intended: bake.Before}
			}
			if !mg.needsReference(c, i) {
				continue
			}
			mg.references[z.ID], err = m.referenceOf(ctx, c, i)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (mg *merged) needsReference(c *change.Change, i int) bool {
	if c.Reference == 0 || c.ChecksDrafts { // runAlone has its own comparison
		return false
	}
	live, next := mg.sidesOf(c.Zones[i].ID)
	if sourceOf(c) == savedEdits {
		// Without a hash, the planned zone has no protection. With the live one, it is still the result.
		if base := c.Content.Zones[i].Base; base == "" || base == change.ZoneHash(live) {
			return false
		}
	}
	liftsProtection := sourceOf(c) == inverse && len(exposure.Opened(live, next)) > 0
	return liftsProtection || exposure.GainsBackend(live, next)
}

func (m *merger) referenceOf(ctx context.Context, c *change.Change, i int) (reference, error) {
	v, err := m.versions.OpenRecent(ctx, c.Reference)
	if _, gone := errors.AsType[*model.TargetError](err); gone {
		return reference{unreadable: true}, nil
	}
	if err != nil {
		return reference{}, err
	}
	z := v.Snap.Zone(c.Zones[i].ID)
	if sourceOf(c) != savedEdits || z == nil {
		return reference{intended: z}, nil
	}
	planned, err := change.ItemsOf(z).With(c.Content.Zones[i].Edits)
	if err != nil {
		return reference{}, err
	}
	return reference{intended: planned.Served()}, nil
}
