package status

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/model"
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
	Attention // covers the same zones as Tally
}

// Attention holds the zones that need an operator.
type Attention struct {
	Observations
	// Waiting has the verified zones with unpublished edits or changes.
	Failing, Waiting, Unverified AttentionGroup
	OfOthers                     int // the zones outside the caller's workspace
}

// AttentionGroup counts the zones that need an operator for one reason, and holds the first of them.
type AttentionGroup struct {
	Count int
	Zones []PlatformZone
}

// Attention is AllZones without the list and its counts. It need not know which zones are serving, so
// it reads requests and delegations only for the zones that it names.
func (s *Status) Attention(ctx context.Context, p model.Principal) (Attention, error) {
	if err := model.RequireOperator(p); err != nil {
		return Attention{}, err
	}
	all, err := s.surveyPlatform(ctx, p, surveyScope{platform: true}, nil)
	return all.Attention, err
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
	return s.surveyPlatform(ctx, p, scope, &q)
}

// surveyPlatform finds the zones that need attention. It also lists those of q, unless that is nil.
func (s *Status) surveyPlatform(ctx context.Context, p model.Principal, scope surveyScope, q *Search) (all PlatformZones, err error) {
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
	all.Tally = newTally()
	err = s.survey(ctx, p, scope, func(v *survey) error {
		page := new(firstZones)
		if q != nil {
			page = pageOfZones(q.Page)
			if err := v.readSigns(ctx); err != nil {
				return err
			}
		}
		failing := &firstZones{limit: maxAttention}
		waiting := &firstZones{limit: maxAttention}
		unverified := &firstZones{limit: maxAttention}
		err := v.each(ctx, func(z *surveyedZone) {
			if z.workspace != p.Workspace {
				all.OfOthers++
			}
			health := v.healthOf(z)
			if health == Failing {
				failing.add(z)
			}
			switch {
			case z.unverified:
				unverified.add(z)
			case queued[z.ID] || z.State != model.ZoneLive:
				waiting.add(z)
			}
			if q == nil {
				return
			}
			all.add(z.State, health)
			if q.selects(z.State, health) {
				page.add(z)
			}
		})
		if err != nil {
			return err
		}

		listed := map[zone.ID]bool{}
		list := func(first *firstZones) (zones []PlatformZone) {
			for _, z := range first.sorted() {
				listed[z.ID] = true
				zones = append(zones, PlatformZone{ZoneState: z.ZoneState, Workspace: z.workspace, Unverified: z.unverified, Queued: queued[z.ID]})
			}
			return zones
		}
		all.Items = list(page)
		all.Failing = AttentionGroup{failing.added, list(failing)}
		all.Waiting = AttentionGroup{waiting.added, list(waiting)}
		all.Unverified = AttentionGroup{unverified.added, list(unverified)}
		all.Observations = v.Observations
		return s.assess(ctx, &all.Observations, v.saved, slices.Collect(maps.Keys(listed)))
	})
	return all, err
}
