package build

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/feature"
)

// Codes of the problems of private origins.
const (
	codeOriginNotGranted = "origin_not_granted"
	codeOriginShared     = "origin_shared"
	codeGrantsUnenforced = "grants_unenforced"
)

// Ungranted warns of the addresses and directories in z, which may be nil, that are not granted to
// its workspace.
func (r *Saved) Ungranted(z *zone.Zone, workspace string) (warnings []snapshot.Problem) {
	warnings = r.deniedDirectories(z, workspace)
	if !r.Grants.Ranges.Restricts(workspace) {
		return warnings
	}
	for _, o := range origingrant.PrivateOrigins(z) {
		if r.Grants.Ranges.Denies(o.Addr, workspace) {
			cause := fmt.Sprintf("nodes refuse origin %s, because it is not granted to the workspace", o.Endpoint)
			warnings = append(warnings, snapshot.Problem{
				Zone: z.Name, ID: z.ID, Object: o.Object, Code: codeOriginNotGranted, Cause: cause,
				Message: fmt.Sprintf("%s; use another address, or have an operator run gdn origin-grant add %s WORKSPACE", cause, o.Addr),
			})
		}
	}
	return warnings
}

// checkRanges refuses an edit that adds a private origin, if the workspace needs a grant for each. One that
// the zone already has gets a warning instead, as in checkDirectories.
func (r *Saved) checkRanges(z *zone.Zone) (problems []snapshot.Problem) {
	workspace := r.Find(z.ID).Workspace
	if r.ForRollback || !r.Grants.Ranges.Confined[workspace] {
		return nil
	}
	live := endpointsOf(model.ZoneIn(r.Old, z.ID))
	for _, o := range origingrant.PrivateOrigins(z) {
		if live[o.Endpoint] || !r.Grants.Ranges.Denies(o.Addr, workspace) {
			continue
		}
		cause := fmt.Sprintf("origin %s has a private address that is not granted to the workspace", o.Endpoint)
		grant := remedy.GrantPath.By(remedy.Line("origin-grant", "add", r.grantFor(o, workspace), workspace))
		grant.Text = "use another, or ask an operator; " + grant.Text
		problems = append(problems, snapshot.Problem{
			Zone: z.Name, ID: z.ID, Object: o.Object, Code: codeOriginNotGranted,
			Message: cause + "; " + grant.String(), Cause: cause, Advice: grant.Text, Command: grant.Commands[0],
		})
	}
	return problems
}

// grantFor returns what an operator should grant for o. A grant of an address approves each of its ports, so
// it is not advised for a server of another workspace. With the other grant, sharedOrigins still guards those.
func (r *Saved) grantFor(o origingrant.Origin, workspace string) string {
	if r.Old == nil || r.Grants.Ranges.Reserved.Holders(o.Addr) != nil {
		return o.Addr.String()
	}
	hasAddress := func(other origingrant.Origin) bool { return other.Addr == o.Addr }
	for z := range r.Old.Zones() {
		if r.Find(z.ID).Workspace != workspace && slices.ContainsFunc(origingrant.PrivateOrigins(z), hasAddress) {
			return origingrant.Unreserved
		}
	}
	return o.Addr.String()
}

// endpointsOf returns those of the private origins of z, which may be nil.
func endpointsOf(z *zone.Zone) map[string]bool {
	endpoints := map[string]bool{}
	for _, o := range origingrant.PrivateOrigins(z) {
		endpoints[o.Endpoint] = true
	}
	return endpoints
}

// grantWarnings warns of the selected zones that grants cut off, and of nodes that ignore grants.
func (r *Saved) grantWarnings(c *snapshot.Composition) (warnings []snapshot.Problem) {
	if r.Grants.IsEmpty() {
		return nil
	}
	for z := range c.Selected() {
		warnings = append(warnings, r.Ungranted(z.Saved, z.Workspace)...)
	}
	if old := r.Nodes.Lacking(feature.OriginGrants); old != nil && !r.ForTenant && len(r.Grants.Ranges.Reserved) > 0 {
		warnings = append(warnings, snapshot.Problem{
			Code: codeGrantsUnenforced, Message: "Origin grants are not enforced by " + fleet.NameNodes(old) + "; upgrade gdn there.",
		})
	}
	return warnings
}

// markSharedOrigins leaves the zones with sharedOrigins to an operator, who needs consent. Tenants read
// the marks too, so they name no workspace.
func (pre *Preview) markSharedOrigins() {
	shared := pre.sharedOrigins()
	pre.sharing = map[zone.ID]evidence.ImpactEffect{}
	for i := range pre.Plan.Zones {
		z := &pre.Plan.Zones[i]
		origins := shared[z.ID]
		if origins == nil {
			continue
		}
		text := "another workspace uses the private origin " + origins[0].Endpoint
		if len(origins) > 1 {
			text += fmt.Sprintf(" and %d more", len(origins)-1)
		}
		z.Lines = append(z.Lines, snapshot.Line{Kind: "origin", Text: text})
		pre.sharing[z.ID] = sharingEffect(z.Name, text, origins)
		pre.OperatorOnly[z.ID] = model.WithWays(model.Problem{
			Zone: z.Name.String(), Object: origins[0].Object, Code: codeOriginShared, Message: text + ", so only an operator can publish the zone",
		}, remedy.Way{Text: "use another address, or ask an operator"}, remedy.ApplyShared.ByApplying(z.Name.String()))
	}
}

func sharingEffect(name zone.Name, text string, origins []origingrant.Origin) evidence.ImpactEffect {
	var endpoints []string
	for _, o := range origins {
		endpoints = append(endpoints, o.Endpoint)
	}
	const after = "also served by this zone, without that workspace's passwords and rules"
	return evidence.EditEffect(codeOriginShared, name.String(), name.String(), text, after, endpoints...)
}

// sharedOrigins returns, for the zones of the plan, the private origins that their workspace begins
// to use while another one uses them. An origin that an operator has granted to it does not count.
func (pre *Preview) sharedOrigins() map[zone.ID][]origingrant.Origin {
	added := map[zone.ID][]origingrant.Origin{}
	for _, z := range pre.Plan.Zones {
		origins := origingrant.PrivateOrigins(pre.Snap.Zone(z.ID))
		if len(origins) == 0 {
			continue
		}
		live := endpointsOf(model.ZoneIn(pre.Baseline(), z.ID))
		workspace := pre.Find(z.ID).Workspace
		if origins = slices.DeleteFunc(origins, func(o origingrant.Origin) bool {
			return live[o.Endpoint] || slices.Contains(pre.Grants.Ranges.Reserved.Holders(o.Addr), workspace)
		}); len(origins) > 0 {
			added[z.ID] = origins
		}
	}
	if len(added) == 0 {
		return nil // most plans need not read the other zones
	}
	liveUsers, nextUsers := pre.originUsers(pre.Baseline()), pre.originUsers(pre.Snap)
	for id, origins := range added {
		workspace := pre.Find(id).Workspace
		other := func(w string) bool { return w != workspace }
		if added[id] = slices.DeleteFunc(origins, func(o origingrant.Origin) bool {
			live := liveUsers[o.Endpoint]
			return slices.Contains(live, workspace) || len(live) == 0 && !slices.ContainsFunc(nextUsers[o.Endpoint], other)
		}); len(added[id]) == 0 {
			delete(added, id)
		}
	}
	return added
}

// originUsers returns the workspaces that use each private origin of s, which may be nil.
func (r *Saved) originUsers(s *snapshot.Snapshot) map[string][]string {
	users := map[string][]string{}
	if s == nil {
		return users
	}
	for z := range s.Zones() {
		for _, o := range origingrant.PrivateOrigins(z) {
			if workspace := r.Find(z.ID).Workspace; !slices.Contains(users[o.Endpoint], workspace) {
				users[o.Endpoint] = append(users[o.Endpoint], workspace)
			}
		}
	}
	return users
}
