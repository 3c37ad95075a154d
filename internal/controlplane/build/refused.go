package build

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/refused"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// savedZone implements refused.SavedZones.
func (r *Saved) savedZone(id zone.ID) (z *zone.Zone, known bool) {
	return r.Find(id).Zone, r.Excluded[id] == nil && r.Unloaded(id) == nil
}

// previewForSite is like previewAllowed, but leaves out the refused edits that are not of one site.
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
		if len(stored[id]) == 0 || live == nil || !isSaved {
			continue
		}
		live, _, err = SavedForm(ctx, s.store, live, saved.Live.Version)
		if err != nil {
			return Preview{}, err
		}
		rest, subjects, err := refused.Omit(live, rows.Zones[at].Zone, stored[id], r.Scope.site)
		if err != nil {
			return Preview{}, err
		}
		rows.Zones[at].Zone = rest
		for _, subject := range subjects {
			warnings = append(warnings, snapshot.Problem{Zone: live.Name, ID: id, Code: model.CodeEditLeftOut, Message: fmt.Sprintf(
				"left out the saved edit of %s, which needs consent; review it with gdn apply --safe --zone %s, or drop it with gdn discard %[2]s",
				subject, live.Name)})
		}
	}
	pre, err := s.previewAllowed(ctx, &rows, sel, r)
	if err != nil {
		return pre, err
	}
	pre.Saved = saved
	pre.Plan.Warnings = append(pre.Plan.Warnings, warnings...)
	return pre, nil
}
