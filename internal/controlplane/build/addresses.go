package build

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	codeNoAddresses = "node_addresses_missing"
	// noAddresses follows the nodes that it concerns.
	noAddresses = "cannot answer DNS queries for proxied names, which get SERVFAIL there; " +
		"an operator must set GUARDYN_EDGE_ADDRESSES (--addresses for gdn standalone) or turn DNS off"
)

func hasProxiedName(z *zone.Zone) bool {
	return z != nil && slices.ContainsFunc(z.Records, func(r zone.Record) bool { return r.Proxied })
}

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
		if hasProxiedName(z.Served) {
			return []snapshot.Problem{{Code: codeNoAddresses, Message: where + " " + noAddresses + "."}}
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
		return hasProxiedName(z) && model.ScopeCovers(p.Scope, z.Name)
	}
	for id, workspace := range r.Deleted {
		if publishes(id, workspace) {
			return true
		}
	}
	return slices.ContainsFunc(r.Zones, func(in snapshot.ZoneInput) bool { return publishes(in.Zone.ID, in.Workspace) })
}
