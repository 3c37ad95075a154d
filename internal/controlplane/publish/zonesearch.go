package publish

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// ZoneSearch selects zones. Empty fields match everything.
type ZoneSearch struct {
	Text  string // part of the name
	State string
}

// FoundZones is the result of a ZoneSearch.
type FoundZones struct {
	Items    []model.ZoneState // by name
	Counts   map[string]int    // the zones in each state that match the text
	Progress Progress
}

// SearchZones lists the states of the caller's zones. It requires the viewer role.
func (r *Status) SearchZones(ctx context.Context, p model.Principal, q ZoneSearch) (found FoundZones, err error) {
	if err := model.Require(p, model.RoleViewer); err != nil {
		return found, err
	}
	if !slices.Contains([]string{"", model.ZoneLive, model.ZonePending, model.ZoneHeld, model.ZoneRejected, model.ZoneRolledBack}, q.State) {
		return found, model.Malformed("", "state", "malformed", "state must be live, pending, held, rejected or rolled_back")
	}
	open, err := r.openChanges(ctx)
	if err != nil {
		return found, err
	}
	done, err := r.builder.buildSlot(ctx)
	if err != nil {
		return found, err
	}
	defer done()
	saved, err := r.builder.readSaved(ctx)
	if err != nil {
		return found, err
	}
	found.Counts = map[string]int{}
	text, drafts := strings.ToLower(q.Text), map[zone.ID]draft{}
	if name, err := zone.ParseName(q.Text); err == nil {
		text = name.String() // converts an internationalised name
	}
	err = r.eachZoneState(ctx, p, saved, nil, func(z model.ZoneState, d draft) {
		if !strings.Contains(z.Name.String(), text) {
			return
		}
		if found.Counts[z.State]++; q.State == "" || q.State == z.State {
			if found.Items = append(found.Items, z); d.pending {
				drafts[z.ID] = d
			}
		}
	})
	if err != nil {
		return found, err
	}
	slices.SortFunc(found.Items, func(a, b model.ZoneState) int {
		return cmp.Or(cmp.Compare(a.Name.String(), b.Name.String()), cmp.Compare(a.ID, b.ID))
	})
	found.Progress, err = r.progress(ctx, p, saved, nil, drafts, open)
	return found, err
}
