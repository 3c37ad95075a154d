package api

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/status"
	"github.com/guardyn-edge/guardyn/protocol/httpapi"
)

// platformRoutes returns the routes with which operators oversee the zones of workspaces.
func (h *Handler) platformRoutes() []*route {
	routes := []*route{read(route{
		pattern: "/v1/config/zones", access: forOperators, slow: true, query: []string{"search", "state", "health", "workspace", "limit", "cursor"},
		summary: "Search the zones of all workspaces by name, state and health",
	}, h.allZones), read(route{
		pattern: "/v1/config/attention", access: forOperators, slow: true,
		summary: "Return the zones of all workspaces that need an operator",
	}, h.attention)}
	admins := h.plane.Publish().Admins
	const pattern = "/v1/workspaces/{workspace}/admin-publish"
	return append(routes,
		read(route{
			pattern: pattern, access: forOperators, summary: "Report whether a workspace's admins may publish its zones",
		}, func(c *call) (client.AdminPublish, error) {
			on, err := admins.Allowed(c.r.Context(), c.principal, c.param("workspace"))
			return client.AdminPublish{Enabled: on}, err
		}),
		write(route{
			method: http.MethodPut, pattern: pattern, access: forOperators, summary: "Let a workspace's admins publish its zones, or stop them",
		}, func(c *call, in client.AdminPublish) (client.AdminPublish, error) {
			return in, admins.Allow(c.r.Context(), c.principal, c.param("workspace"), in.Enabled)
		}))
}

func (h *Handler) allZones(c *call) (none client.PlatformZonePage, err error) {
	page, err := c.page()
	if err != nil {
		return none, err
	}
	all, err := h.plane.Status().AllZones(c.r.Context(), c.principal, c.args["workspace"], c.stateSearch(page))
	if err != nil {
		return none, err
	}
	l := cut(all.Items, func(z status.PlatformZone) string { return status.ZoneKey(z.ZoneState) }, page)
	return h.platformPage(c, all, l)
}

func (h *Handler) attention(c *call) (client.Attention, error) {
	found, err := h.plane.Status().Attention(c.r.Context(), c.principal)
	if err != nil {
		return client.Attention{}, err
	}
	page, err := h.platformPage(c, status.PlatformZones{Attention: found}, model.Listing[status.PlatformZone]{})
	return page.Attention, err
}

// platformPage converts all, with the items of l.
func (h *Handler) platformPage(c *call, all status.PlatformZones, l model.Listing[status.PlatformZone]) (none client.PlatformZonePage, _ error) {
	names := map[string]string{"": ""}
	for _, z := range slices.Concat(l.Items, all.Failing.Zones, all.Waiting.Zones, all.Unverified.Zones) {
		if _, known := names[z.Workspace]; !known {
			w, err := h.plane.Access().Workspaces.Find(c.r.Context(), z.Workspace)
			if err != nil && !errors.Is(err, model.ErrNotFound) { // a zone can outlive its workspace
				return none, err
			}
			names[z.Workspace] = w.Name
		}
	}
	convert := func(zones []status.PlatformZone) (out []client.PlatformZone) {
		for _, z := range zones {
			out = append(out, client.PlatformZone{
				Name: z.Name.String(), Workspace: names[z.Workspace], WorkspaceID: z.Workspace,
				State: z.State, Deleted: z.Deleted, Unverified: z.Unverified, Queued: z.Queued, Problems: problemsOf(z.Problems),
				Health: client.Health(all.Health[z.ID]), Delegation: delegationSummary(all.Observations, z.ID),
			})
		}
		return out
	}
	group := func(g status.AttentionGroup) client.AttentionGroup {
		return client.AttentionGroup{Count: g.Count, Zones: convert(g.Zones)}
	}
	return client.PlatformZonePage{
		Items: convert(l.Items), Next: cursor(l.Next), Counts: all.Counts, HealthCounts: all.HealthCounts,
		Attention: client.Attention{
			Failing: group(all.Failing), Waiting: group(all.Waiting), Unverified: group(all.Unverified),
			SilentNodes: all.Problems.Silent, OtherZones: all.OfOthers, Warnings: c.controlPlaneWarnings(),
		},
	}, nil
}

// viewWorkspace makes an operator a viewer of the workspace that the request names in a header, if
// any. Such a request can use only the routes that read.
func (c *call) viewWorkspace(rt *route, p model.Principal) (model.Principal, error) {
	ref := c.r.Header.Get(httpapi.HeaderViewWorkspace)
	if ref == "" || rt == nil {
		return p, nil
	}
	w, err := c.h.plane.Access().Workspaces.Workspace(c.r.Context(), p, ref)
	if err != nil {
		return p, err
	}
	openToReaders := rt.access == forOperators || slices.Contains(rt.scope, model.TokenRead)
	reads := slices.Equal(rt.scope, scopeRead) || (rt.method == http.MethodGet && openToReaders)
	if !reads {
		return p, fmt.Errorf("%w: %s only allows reading zones", model.ErrForbidden, httpapi.HeaderViewWorkspace)
	}
	p.Workspace = w.ID
	p.WorkspaceName = w.Name
	p.Role = model.RoleViewer
	p.Operator = rt.access == forOperators // operators find a zone's name in every workspace
	return p, nil
}
