package status

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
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
	open, err := r.openChanges(ctx)
	if err != nil {
		return found, err
	}
	problems, err := r.problems.List(ctx, p, fleet.ProblemQuery{})
	if err != nil {
		return found, err
	}
	failing, err := r.regressionWarnings(ctx, problems)
	if err != nil {
		return found, err
	}
	err = r.search(ctx, p, &build.Selection{Workspace: p.Workspace}, q, func(saved *build.Saved, matches FoundZones, drafts map[zone.ID]zoneDraft) (err error) {
		maps.DeleteFunc(drafts, func(_ zone.ID, d zoneDraft) bool { return !d.pending })
		found = matches
		for i, z := range found.Items {
			found.Items[i].Warnings = slices.Concat(failing[z.ID], z.Warnings)
		}
		found.Progress, err = r.progress(ctx, p, saved, nil, drafts, open)
		return err
	})
	return found, err
}

// PlatformZone is a zone of any workspace.
type PlatformZone struct {
	model.ZoneState
	Workspace  string // its ID
	Unverified bool
	Failing    bool // it has a runtime problem, or requests that fail since a change
}

// AllZones lists the zones of every workspace, or of the given one, by name. The caller must be an
// operator.
func (r *Status) AllZones(ctx context.Context, p model.Principal, workspace string, q ZoneSearch) (all []PlatformZone, err error) {
	if err := model.RequireOperator(p); err != nil {
		return nil, err
	}
	var own *build.Selection
	if workspace != "" {
		if own, err = r.builder.ResolveScope(ctx, &build.Scope{Workspace: workspace}); err != nil {
			return nil, err
		}
	}
	problems, err := r.problems.List(ctx, p, fleet.ProblemQuery{All: true})
	if err != nil {
		return nil, err
	}
	warnings, err := r.regressionWarnings(ctx, problems)
	if err != nil {
		return nil, err
	}
	err = r.search(ctx, p, own, q, func(saved *build.Saved, found FoundZones, drafts map[zone.ID]zoneDraft) error {
		for _, z := range found.Items {
			unverified := saved.Find(z.ID).Unverified || (saved.Excluded[z.ID] != nil && saved.Excluded[z.ID].Unverified)
			failing := problems.ByZone[z.ID] > 0 || len(warnings[z.ID]) > 0
			all = append(all, PlatformZone{ZoneState: z, Workspace: drafts[z.ID].workspace, Unverified: unverified, Failing: failing})
		}
		return nil
	})
	return all, err
}

// search finds the zones of own that match q, and passes them to use while it holds a build slot.
func (r *Status) search(ctx context.Context, p model.Principal, own *build.Selection, q ZoneSearch, use func(*build.Saved, FoundZones, map[zone.ID]zoneDraft) error) error {
	if !slices.Contains([]string{"", model.ZoneLive, model.ZonePending, model.ZoneHeld, model.ZoneRejected, model.ZoneRolledBack}, q.State) {
		return model.Malformed("", "state", "malformed", "state must be live, pending, held, rejected or rolled_back")
	}
	done, err := r.builder.BuildSlotFor(ctx, p)
	if err != nil {
		return err
	}
	defer done()
	saved, err := r.builder.ReadSaved(ctx)
	if err != nil {
		return err
	}
	found := FoundZones{Counts: map[string]int{}}
	text, drafts := strings.ToLower(q.Text), map[zone.ID]zoneDraft{}
	if name, err := zone.ParseName(q.Text); err == nil {
		text = name.String() // converts an internationalised name
	}
	err = r.eachZoneState(ctx, p, saved, own, nil, func(z model.ZoneState, d zoneDraft) {
		if !strings.Contains(z.Name.String(), text) {
			return
		}
		if found.Counts[z.State]++; q.State == "" || q.State == z.State {
			found.Items, drafts[z.ID] = append(found.Items, z), d
		}
	})
	if err != nil {
		return err
	}
	slices.SortFunc(found.Items, func(a, b model.ZoneState) int {
		return cmp.Or(cmp.Compare(a.Name.String(), b.Name.String()), cmp.Compare(a.ID, b.ID))
	})
	return use(saved, found, drafts)
}
