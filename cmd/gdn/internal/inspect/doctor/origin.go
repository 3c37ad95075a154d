package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
)

// checkOrigin judges the last response of a visit.
func (h *host) checkOrigin(ctx context.Context, v visit) Step {
	if ctx.Err() != nil {
		return unchecked(ctx.Err())
	}
	if unreachable, ok := errors.AsType[*connectError](v.err); ok {
		return unreachable.step()
	}
	switch {
	case errors.Is(v.err, context.DeadlineExceeded):
		return h.explainFailure(ctx, Failed.saying("%s had no response within %s", h.name, requestTimeout), h.name.String())
	case v.err != nil && len(v.hops) > 0:
		target := v.hops[len(v.hops)-1].location.Hostname()
		return Failed.saying("after a redirect, %v", v.err).fix("give %s a working certificate, or remove the redirect", target)
	case v.err != nil:
		return h.askOperator(Failed.saying("%v", v.err), "check the nodes")
	case v.loop != nil:
		return Skipped.saying("the redirects do not end")
	}
	last := v.hops[len(v.hops)-1]
	response := fmt.Sprintf("GET %s returned %d", show(last.url), last.status)
	if last.location != nil {
		response += " to " + show(last.location)
	}
	if last.status < http.StatusInternalServerError {
		h.responded.Store(last.url.Hostname(), true)
	}
	route, err := h.simulate(ctx, last.url)
	switch {
	case err == nil && route.Status == last.status && (decidingRule(route) != nil || route.Fixed || route.Location != ""):
		return Skipped.saying("%s from a rule or an option of the site, so the origin was not contacted", response)
	case last.status == http.StatusLoopDetected:
		return Failed.saying("%s: the origin leads back to a node", response).fix("give the origin's own address with gdn site set %s --origin", quote(h.owner))
	case last.status >= http.StatusInternalServerError:
		return h.explainFailure(ctx, Failed.saying("%s", response), last.url.Hostname())
	case last.cached:
		return Skipped.saying("%s from the cache, so the origin was not contacted", response)
	case err != nil:
		return Skipped.saying("%s, but its source is unknown: %v", response, err)
	case len(route.AuthPools) > 0 && last.status > http.StatusForbidden:
		return Warning.saying("%s, from the authentication service or the origin", response).
			fix("check the path of the authentication service; it must return 2xx to admit a visitor, and 401 or a redirect to ask for a sign-in")
	case last.status == http.StatusUnauthorized, len(route.AuthPools) > 0 && last.status >= http.StatusMultipleChoices:
		return Skipped.saying("%s: a password or sign-in is required, so the origin was not checked", response)
	case last.status >= http.StatusBadRequest:
		return Warning.saying("%s", response).fix("if this page should exist, check that the origin serves the host %s", last.url.Host)
	case route.Function != "":
		return OK.saying("%s through the function %s", response, route.Function)
	}
	return OK.saying("%s", response)
}
