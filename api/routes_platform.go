package api

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/api/internal/httpapi"
	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/internal/controlplane/status"
)

// platformRoutes returns the routes with which operators oversee the zones of workspaces.
func (h *Handler) platformRoutes() []*route {
	routes := []*route{read(route{
		pattern: "/v1/config/zones", access: forOperators, slow: true, query: []string{"search", "state", "workspace", "limit", "cursor"},
		summary: "Search the zones of all workspaces by name and state",
	}, h.allZones)}
	admins := h.plane.Publish().Admins
	if admins == nil {
		return routes
	}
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

func (h *Handler) allZones(c *call) (none Page[client.PlatformZone], err error) {
	page, err := c.page()
	if err != nil {
		return none, err
	}
	q := control.ZoneSearch{Text: c.args["search"], State: c.args["state"]}
	all, err := h.plane.Status().AllZones(c.r.Context(), c.principal, c.args["workspace"], q)
	if err != nil {
		return none, err
	}
	l := cut(all, func(z status.PlatformZone) string { return z.Name.String() + " " + string(z.ID) }, page)
	names := map[string]string{"": ""}
	for _, z := range l.Items {
		if _, known := names[z.Workspace]; !known {
			w, err := h.plane.Access().Workspaces.Find(c.r.Context(), z.Workspace)
			if err != nil && !errors.Is(err, control.ErrNotFound) { // a zone can outlive its workspace
				return none, err
			}
			names[z.Workspace] = w.Name
		}
	}
	return pageOf(l, func(z status.PlatformZone) client.PlatformZone {
		return client.PlatformZone{
			Name: z.Name.String(), Workspace: names[z.Workspace], WorkspaceID: z.Workspace,
			State: z.State, Deleted: z.Deleted, Unverified: z.Unverified, Failing: z.Failing, Problems: problemsOf(z.Problems),
		}
	}), nil
}

// viewWorkspace makes an operator a viewer of the workspace that the request names in a header, if
// any. Such a request can use only the routes that read.
func (c *call) viewWorkspace(rt *route, p control.Principal) (control.Principal, error) {
	ref := c.r.Header.Get(httpapi.HeaderViewWorkspace)
	if ref == "" || rt == nil {
		return p, nil
	}
	w, err := c.h.plane.Access().Workspaces.Workspace(c.r.Context(), p, ref)
	if err != nil {
		return p, err
	}
	reads := slices.Equal(rt.scope, scopeRead) || rt.method == http.MethodGet && (rt.access == forOperators || slices.Contains(rt.scope, control.TokenRead))
	if !reads {
		return p, fmt.Errorf("%w: %s only allows reading zones", control.ErrForbidden, httpapi.HeaderViewWorkspace)
	}
	p.Workspace, p.WorkspaceName, p.Role = w.ID, w.Name, control.RoleViewer
	p.Operator = rt.access == forOperators // operators find a zone's name in every workspace
	return p, nil
}
