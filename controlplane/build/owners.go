package build

import (
	"context"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// HasOtherThan reports whether a saved or live zone belongs to another workspace than ws.
func (saved *Saved) HasOtherThan(ws string) bool {
	return saved.shared || slices.ContainsFunc(saved.Zones, func(in snapshot.ZoneInput) bool { return in.Workspace != ws }) ||
		slices.ContainsFunc(slices.Collect(maps.Values(saved.Deleted)), func(owner string) bool { return owner != ws })
}

// markTakeovers marks as disruptive each zone that replaces another workspace's live or saved zone
// of the same name. Snapshots do not record owners, so their diff cannot tell.
func (s *Builder) markTakeovers(ctx context.Context, pre *Preview) error {
	for i := range pre.Plan.Zones {
		z := &pre.Plan.Zones[i]
		recreated := z.Action == snapshot.ActionChange && pre.Baseline().Zone(z.ID) == nil
		revived := z.Action == snapshot.ActionAdd && pre.Find(z.ID).Zone == nil
		if !recreated && !revived {
			continue
		}
		owners, err := s.store.ZonesNamed(ctx, z.Name)
		if err != nil {
			return err
		}
		for id, owner := range owners {
			holdsName := model.ZoneIn(pre.Baseline(), id) != nil || (revived && pre.Find(id).Zone != nil)
			if holdsName && owner != owners[z.ID] {
				z.Lines = append(z.Lines, snapshot.Line{Kind: "zone", Text: "takes this name from another workspace", Disruptive: true})
				z.Disruptive, pre.Plan.Disruptive = true, true
				pre.Plan.Changes++
				pre.takeovers = append(pre.takeovers, z.ID)
			}
		}
	}
	return nil
}
