package status

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// StatesAfterSync returns the states that the wanted zones would have after the sync whose dry run
// returned plan. It requires the viewer role.
func (s *Status) StatesAfterSync(ctx context.Context, p model.Principal, wanted []*gitops.Zone, plan *gitops.Plan) (*ZoneStates, error) {
	if err := model.Require(p, model.RoleViewer); err != nil {
		return nil, err
	}
	ceilings, err := s.workspaces.Ceilings(ctx, p.Workspace)
	if err != nil {
		return nil, err
	}
	done, err := s.builder.BuildSlotFor(ctx, p)
	if err != nil {
		return nil, err
	}
	defer done()
	saved, err := s.builder.ReadSaved(ctx)
	if err != nil {
		return nil, err
	}
	changed, ids := map[string]bool{}, map[zone.Name]zone.ID{}
	for _, d := range plan.Zones {
		changed[d.Zone] = true
	}
	after := *saved
	after.Zones, after.Deleted = make([]snapshot.ZoneInput, 0, len(saved.Zones)), map[zone.ID]string{}
	maps.Copy(after.Deleted, saved.Deleted)
	for _, in := range saved.Zones {
		if in.Workspace == p.Workspace {
			if ids[in.Zone.Name] = in.Zone.ID; changed[in.Zone.Name.String()] {
				after.Deleted[in.Zone.ID] = p.Workspace // unless a file replaces it below
				continue
			}
		}
		after.Zones = append(after.Zones, in)
	}
	inFiles := &build.Selection{Ids: map[zone.ID]string{}}
	for _, file := range wanted {
		id := cmp.Or(ids[file.Name], zone.ID(model.NewID()))
		inFiles.Ids[id] = p.Workspace
		if !changed[file.Name.String()] {
			continue
		}
		z, err := file.Config()
		if err != nil {
			return nil, err
		}
		z.ID, z.Ceilings = id, ceilings
		if current := saved.Find(id).Zone; current != nil {
			managed := func(r zone.Record) bool { return !file.Ignores(r) }
			z.Records = append(slices.DeleteFunc(slices.Clone(current.Records), managed), z.Records...)
		}
		after.Zones = append(after.Zones, snapshot.ZoneInput{Workspace: p.Workspace, Zone: z})
	}
	slices.SortFunc(after.Zones, func(a, b snapshot.ZoneInput) int { return cmp.Compare(a.Zone.ID, b.Zone.ID) })
	return s.zoneStates(ctx, p, &after, inFiles, new(Observations), nil)
}

// StateAfter returns the state that a zone, which need not exist yet, would have after an edit.
// edit receives a shallow copy.
func (s *Status) StateAfter(ctx context.Context, p model.Principal, row model.ZoneRow, edit func(*zone.Zone)) (state model.ZoneState, err error) {
	done, err := s.builder.BuildSlotFor(ctx, p)
	if err != nil {
		return state, err
	}
	defer done()
	saved, err := s.builder.ReadSaved(ctx)
	if err != nil {
		return state, err
	}
	z, unverified := zone.Zone{ID: row.ID, Name: row.Name}, saved.Find(row.ID).Unverified
	if e := saved.Excluded[z.ID]; e != nil { // no edit changes that
		return model.ZoneState{ID: z.ID, Name: z.Name, State: model.ZoneHeld, Warnings: []model.Problem{e.Problem}}, nil
	}
	start, exists := saved.Index(z.ID)
	end := start
	if exists {
		z, end = *saved.Zones[start].Zone, start+1
	} else if z.Ceilings, err = s.workspaces.Ceilings(ctx, p.Workspace); err != nil {
		return state, err
	}
	edit(&z)
	after := *saved
	after.Zones = slices.Replace(slices.Clone(saved.Zones), start, end, snapshot.ZoneInput{Workspace: p.Workspace, Zone: &z, Unverified: unverified})
	only := &build.Selection{Ids: map[zone.ID]string{z.ID: p.Workspace}}
	err = s.eachZoneState(ctx, p, &after, &build.Selection{Workspace: p.Workspace}, only, func(z *surveyedZone) { state = z.ZoneState })
	return state, err
}
