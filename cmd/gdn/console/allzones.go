package console

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
)

// viewPrefix precedes the pattern of a zone's page when an operator reads it in another workspace.
const viewPrefix = "/workspaces/{workspace}"

// viewRoutes returns a copy for operators of each zone page that viewers can open. Its API calls
// have a viewer's rights in the workspace of the path, and can change nothing.
func viewRoutes() (views []route) {
	for _, rt := range routes() {
		if !strings.HasPrefix(rt.pattern, "/zones/{zone}") || rt.get != viewer {
			continue
		}
		views = append(views, route{viewPrefix + rt.pattern, operator, pick(rt.post == viewer, operator, nobody), func(r *request) (err error) {
			if r.viewed, err = r.api.Workspace(r.ctx, r.PathValue("workspace")); err != nil {
				return err
			}
			r.route, r.api = rt, r.api.ViewWorkspace(r.viewed.ID)
			return rt.serve(r)
		}})
	}
	return views
}

func viewURL(workspace, zoneName, path string, pairs ...any) string {
	return link("/workspaces/"+url.PathEscape(workspace)+"/zones/"+url.PathEscape(zoneName)+path, pairs...)
}

// outsideView returns r as the navigation sees it, which offers the user's own workspace.
func (r *request) outsideView() *request {
	if r.viewed == nil {
		return r
	}
	outside := *r
	outside.viewed, outside.route = nil, route{pattern: "/all-zones"}
	return &outside
}

// platformZoneURL returns the ordinary page of a zone in the user's workspace, or else its view.
func (r *request) platformZoneURL(z client.PlatformZone) string {
	path := pick(z.Deleted, "/history", "/dns")
	return pick(z.WorkspaceID == r.user.Workspace && r.can(viewer), zoneURL(z.Name, path), viewURL(z.WorkspaceID, z.Name, path))
}

func listAllZones(r *request) error {
	if err := r.loadWorkspaceChoices(); err != nil {
		return err
	}
	found, err := r.api.FindAllZones(r.ctx, r.param("workspace"), r.stateFilter(), r.pageOptions())
	if isStatus(err, http.StatusNotFound) { // the user may still be typing the workspace
		found = new(client.PlatformZonePage)
	} else if err != nil {
		return err
	}
	return r.page("All zones", allZonesPage(r, found))
}

var errNoWorkspace = problem(http.StatusNotFound, "No workspace has this name.")

// loadWorkspaceChoices reads the workspaces for workspaceFilter, if the user is an operator.
func (r *request) loadWorkspaceChoices() (err error) {
	if r.can(operator) {
		r.choices, err = r.api.Workspaces(r.ctx, client.PageOptions{Limit: maxChoices})
	}
	return err
}

func workspaceText(name string) string { return pick(name == "", "Deleted workspace", name) }
