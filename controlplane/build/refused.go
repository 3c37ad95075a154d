package build

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/refused"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// savedZone implements refused.SavedZones.
func (r *Saved) savedZone(id zone.ID) (z *zone.Zone, known bool) {
	return r.Find(id).Zone, r.Excluded[id] == nil && r.Unloaded(id) == nil
}

// previewForSite is like previewAllowed, but leaves out the refused and undone edits of other sites.
func (s *Builder) previewForSite(ctx context.Context, saved *Saved, sel *Selection, r Options) (Preview, error) {
	ids := slices.Sorted(maps.Keys(sel.Ids))
	stored, err := s.refused.Of(ctx, ids)
	if err != nil {
		return Preview{}, err
	}
	rows := *saved
	rows.Zones = slices.Clone(rows.Zones)
	var warnings []snapshot.Problem
	for _, id := range ids {
		live := model.ZoneIn(saved.Old, id)
		at, isSaved := rows.Index(id)
		// A whole zone that comes or goes cannot be left out. It still needs its consent.
		if live == nil || !isSaved {
			continue
		}
		undone, err := s.undoneAttempts(ctx, id, live.Name)
		if err != nil {
			return Preview{}, err
		}
		stopped := refused.Stopped{Refused: stored[id]}
		for _, a := range undone {
			stopped.Undone = append(stopped.Undone, a.Edits)
		}
		if stopped.IsEmpty() {
			continue
		}
		live, _, err = SavedForm(ctx, s.store, live, saved.Live.Version)
		if err != nil {
			return Preview{}, err
		}
		rest, subjects, err := refused.Omit(live, rows.Zones[at].Zone, stopped, r.Scope.site)
		if err != nil {
			return Preview{}, err
		}
		for _, subject := range subjects {
			text := fmt.Sprintf("left out the saved edit of %s, which was refused or rolled back; gdn plan shows it", subject)
			if parts := refused.SafeDiscard(live, rows.Zones[at].Zone, []string{subject}); parts != nil {
				text += "; " + remedy.DropDraft.Run(remedy.DiscardCommand(live.Name.String(), parts...))
			}
			warnings = append(warnings, snapshot.Problem{Zone: live.Name, ID: id, Code: model.CodeEditLeftOut, Message: text})
		}
		rows.Zones[at].Zone = rest
	}
	pre, err := s.previewAllowed(ctx, &rows, sel, r)
	if err != nil {
		return pre, err
	}
	pre.Saved = saved
	pre.partial = len(warnings) > 0
	pre.Plan.Warnings = append(pre.Plan.Warnings, warnings...)
	return pre, nil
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
