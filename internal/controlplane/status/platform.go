package status

import (
	"cmp"
	"context"

	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxAttention limits the zones that an AttentionGroup names.
const maxAttention = 5

// PlatformZone is a zone of any workspace.
type PlatformZone struct {
	model.ZoneState
	Workspace  string // its ID
	Unverified bool
	Queued     bool // a change of it is queued or on trial
}

// PlatformZones is the result of a Search across workspaces.
type PlatformZones struct {
	Items []PlatformZone // by name
	Tally
	Observations
	// The remaining fields cover the same zones as Tally. Waiting has the verified zones with
	// unpublished edits or changes.
	Failing, Waiting, Unverified AttentionGroup
	OfOthers                     int // the zones outside the caller's workspace
}

// AttentionGroup counts the zones that need an operator for one reason, and holds the first of them.
type AttentionGroup struct {
	Count int
	Zones []PlatformZone
}

func (g *AttentionGroup) add(z PlatformZone) {
	g.Count++
	if len(g.Zones) < maxAttention {
		g.Zones = append(g.Zones, z)
	}
}

// AllZones lists the zones of every workspace, or of the given one. The caller must be an operator.
func (s *Status) AllZones(ctx context.Context, p model.Principal, workspace string, q Search) (all PlatformZones, err error) {
	if err := cmp.Or(model.RequireOperator(p), q.normalize()); err != nil {
		return all, err
	}
	scope := surveyScope{text: q.Text, platform: true}
	if workspace != "" {
		if scope.own, err = s.builder.ResolveScope(ctx, &build.Scope{Workspace: workspace}); err != nil {
			return all, err
		}
	}
	open, err := s.openChanges(ctx)
	if err != nil {
		return all, err
	}
	queued := map[zone.ID]bool{}
	for _, c := range open {
		for _, z := range c.Zones {
			queued[z.ID] = true
		}
	}
	err = s.survey(ctx, p, scope, func(v *survey) error {
		all.Tally, all.Observations = newTally(), v.Observations
		for _, state := range v.zones {
			z := PlatformZone{ZoneState: state, Workspace: v.drafts[state.ID].workspace, Queued: queued[state.ID]}
			excluded := v.saved.Excluded[z.ID]
			z.Unverified = v.saved.Find(z.ID).Unverified || (excluded != nil && excluded.Unverified)
			all.count(z, p)
			if q.selects(z.State, v.Health[z.ID]) {
				all.Items = append(all.Items, z)
			}
		}
		return nil
	})
	return all, err
}

func (all *PlatformZones) count(z PlatformZone, caller model.Principal) {
	all.add(z.State, all.Health[z.ID])
	if z.Workspace != caller.Workspace {
		all.OfOthers++
	}
	if all.Health[z.ID].State == Failing {
		all.Failing.add(z)
	}
	switch {
	case z.Unverified:
		all.Unverified.add(z)
	case z.Queued || z.State != model.ZoneLive:
		all.Waiting.add(z)
	}
}
