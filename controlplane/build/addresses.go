package build

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// addressWarnings warns if a zone that the plan covers has proxied names that some nodes cannot
// resolve.
func (r *Saved) addressWarnings(built *snapshot.Composition) []snapshot.Problem {
	var names []string
	for _, n := range r.Nodes {
		if fleet.LacksAddresses(&n) {
			names = append(names, n.Name)
		}
	}
	if names == nil {
		return nil
	}
	where := "The " + fleet.NameNodes(names)
	if r.ForTenant {
		where = fmt.Sprintf("%d of %d nodes", len(names), len(r.Nodes))
	}
	for z := range built.Selected() {
		if fleet.NeedsAddresses(z.Served) {
			message := where + " " + fleet.WithoutAddresses + "; an operator must " + problem.NoAddresses.Fix() + "."
			return []snapshot.Problem{{Code: string(problem.NoAddresses), Message: message}}
		}
	}
	return nil
}

// publishesProxiedName reports whether a live zone that p can see has a proxied name.
func (r *Saved) publishesProxiedName(p model.Principal) bool {
	publishes := func(id zone.ID, workspace string) bool {
		if workspace != p.Workspace {
			return false
		}
		z := r.Old.Zone(id)
		return fleet.NeedsAddresses(z) && model.ScopeCovers(p.Scope, z.Name)
	}
	for id, workspace := range r.Deleted {
		if publishes(id, workspace) {
			return true
		}
	}
	return slices.ContainsFunc(r.Zones, func(in snapshot.ZoneInput) bool { return publishes(in.Zone.ID, in.Workspace) })
}
