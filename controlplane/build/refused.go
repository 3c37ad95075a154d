package build

import (
	"context"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/refused"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// savedZone implements refused.SavedZones.
func (r *Saved) savedZone(id zone.ID) (z *zone.Zone, known bool) {
	return r.Find(id).Zone, r.Excluded[id] == nil && r.Unloaded(id) == nil
}

// FindRefused warns of each selected zone of c whose saved edits replay has predicted harm for.
func (s *Builder) FindRefused(ctx context.Context, c *snapshot.Composition) (map[zone.ID]model.Problem, error) {
	zones := pendingIn(c)
	if len(zones) == 0 {
		return nil, nil
	}
	var ids []zone.ID
	for _, z := range zones {
		ids = append(ids, z.ID)
	}
	stored, err := s.refused.Of(ctx, ids)
	if err != nil {
		return nil, err
	}
	found := map[zone.ID]model.Problem{}
	for _, z := range zones {
		if len(stored[z.ID]) == 0 || z.Held {
			continue
		}
		subjects, err := refused.Saved(z.Live, z.Served, stored[z.ID])
		if err != nil {
			return nil, err
		}
		if len(subjects) == 0 {
			continue
		}
		what := plural.FirstNames(subjects, 1)
		warning := model.Problem{Zone: z.Name().String(), Code: CodeImpactHarmful, Message: "the saved edit of " + what + " needs consent or a repair, because replay predicts harm"}
		found[z.ID] = model.WithDeclaredFix(model.AboutParts(warning, refused.SafeDiscard(z.Live, z.Served, subjects)))
	}
	return found, nil
}
