package api

import (
	"net/http"
	"slices"
	"strings"
)

// foldingRoutes holds the beginnings of the routes that edit, compare or publish records, or end the
// right of a key. Their requests must find every acknowledged dynamic update in the saved and the live
// zone. Undos and rollbacks keep updated records in any case, and do not wait for a fold.
var foldingRoutes = []string{
	"/v1/zones/{zone}/record", "/v1/zones/{zone}/changes", "/v1/zones/{zone}/import", "/v1/zones/{zone}/discard",
	"/v1/zones/{zone}/restore", "/v1/zones/{zone}/reviews", "/v1/zones/{zone}/tsig-keys/", "/v1/claims/{domain}/transfer",
	"/v1/sites", "/v1/edits", "/v1/sync", "/v1/config/apply",
}

func (rt *route) foldsFirst() bool {
	if rt.method == http.MethodGet {
		return rt.pattern == "/v1/config/plan"
	}
	deletesZone := rt.method == http.MethodDelete && rt.pattern == "/v1/zones/{zone}"
	return deletesZone || slices.ContainsFunc(foldingRoutes, func(start string) bool { return strings.HasPrefix(rt.pattern, start) })
}

// foldUpdates folds the dynamic updates that a request depends on.
func (h *Handler) foldUpdates(c *call) {
	if !c.route.foldsFirst() || h.plane.Publish().Changes == nil {
		return
	}
	ref := ""
	if slices.Contains(c.route.names, "zone") {
		ref = c.param("zone")
	}
	h.plane.Publish().Changes.Fold(c.r.Context(), c.principal, ref)
}
