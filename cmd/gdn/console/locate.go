package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/access"
)

// openedElsewhere handles a URL that has failed because its zone, change or review request is in another
// of the user's workspaces. It reports whether it has responded.
func (r *request) openedElsewhere(rt route, failure error) bool {
	ref := cmp.Or(r.PathValue("zone"), r.param("zone"), r.PathValue("change"), r.PathValue("request"))
	isPage := r.Method == http.MethodGet && r.Header.Get("HX-Request") == ""
	isHidden := rt.get == operator || rt.get == nobody // such a page must seem not to exist
	if ref == "" || !isPage || isHidden || !r.can(signedIn) || !mayBeElsewhere(failure) {
		return false
	}
	found, err := r.server.sessions.Locate(r.ctx, r.user, ref)
	if err != nil || len(found) == 0 {
		return false
	}
	to := r.URL.RequestURI()
	if slices.Contains(found, r.user.Workspace) {
		return false
	}
	if i := slices.IndexFunc(r.workspaces, func(w access.SessionWorkspace) bool { return slices.Contains(found, w.ID) }); i >= 0 {
		w := r.workspaces[i]
		return r.server.sessions.SwitchWorkspace(r.ctx, r.secret, w.ID) == nil && r.redirect(to, "You are now in the workspace "+w.Name+".") == nil
	}
	hasView := strings.HasPrefix(rt.pattern, "/zones/{zone}") && rt.get == viewer
	return hasView && r.can(operator) && r.redirect(link("/workspaces/"+found[0])+strings.TrimPrefix(to, root), "") == nil
}

func mayBeElsewhere(err error) bool {
	return isStatus(err, http.StatusNotFound) || isStatus(err, http.StatusForbidden) || isStatus(err, http.StatusUnprocessableEntity)
}
