package doctor

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// nodeRedirectLifetime is the Cache-Control header of a node's permanent redirects. It distinguishes
// them from an origin's.
const nodeRedirectLifetime = "private, max-age=3600"

// explainLoop finds out whether a rule, the origin or the site's options keep a loop going.
func (h *host) explainLoop(ctx context.Context, loop []hop) Step {
	path := showLoop(loop)
	var fromOrigin *hop
	for _, hop := range loop {
		result, err := h.simulate(ctx, hop.url)
		if err != nil {
			return Failed.saying("redirect loop: %s", path).fix("find the redirect's source").by(remedy.TestRules).run("gdn rules test %s %s", h.zone, quote(hop.url))
		}
		if rule := decidingRule(result); rule != nil {
			return h.removeRule(Failed.saying("rule %d of %s causes a redirect loop: %s", rule.Rule, rule.Phase, path), result, rule)
		}
		if hop.cacheControl == nodeRedirectLifetime && h.repeatsHTTPSRedirect(ctx, hop) {
			return h.explainProxyLoop(Failed.saying("redirect loop: %s", path))
		}
		if len(result.AuthPools) > 0 && len(loop) == 1 {
			return h.exemptSignIn(ctx, hop.url)
		}
		if result.Status == 0 || result.Status == http.StatusUnauthorized {
			fromOrigin = &hop
		}
	}
	switch {
	case fromOrigin == nil:
		return Failed.saying("the sites' options cause a redirect loop: %s", path).fix("review their redirects").by(remedy.EditSite).run("gdn site show %s", quote(h.owner))
	case fromOrigin.url.Scheme == "https" && fromOrigin.location.String() == fromOrigin.url.String():
		s := Failed.saying("redirect loop: the origin redirects %s to itself, as one does that requires HTTPS but is reached over HTTP", show(fromOrigin.url))
		if h.site == nil {
			return h.publish(s.fix("make the origin trust X-Forwarded-Proto, or connect to it over HTTPS").by(remedy.EditSettings).run("gdn settings set %s origin_https=true", h.zone))
		}
		return s.fix("make the origin trust X-Forwarded-Proto, or give its https URL with gdn site set %s --origin", quote(h.owner)).
			plainly("make the origin trust X-Forwarded-Proto, or give its https URL").by(remedy.EditSite)
	}
	return Failed.saying("redirect loop: %s", path).fix("remove the origin's redirect from %s to %s", show(fromOrigin.url), show(fromOrigin.location))
}

// repeatsHTTPSRedirect reports whether an HTTPS request got the nodes' redirect for plain HTTP.
func (h *host) repeatsHTTPSRedirect(ctx context.Context, response hop) bool {
	if response.url.Scheme != "https" || response.location.String() != response.url.String() {
		return false
	}
	overHTTP := *response.url
	overHTTP.Scheme = "http"
	route, err := h.simulate(ctx, &overHTTP)
	return err == nil && fromConfiguration(route, response)
}

// explainProxyLoop explains the loop of a proxy that accepts HTTPS and connects to the nodes over HTTP.
func (h *host) explainProxyLoop(s Step) Step {
	s.Observed += "; a proxy in front forwards HTTPS requests over HTTP, and the nodes redirect those to HTTPS"
	return h.trustProxies(s.fix("make the proxy connect over HTTPS; or make it send X-Forwarded-Proto, and trust the address ranges that it connects from"))
}

// trustProxies adds the commands that extend the zone's trusted proxies.
func (h *host) trustProxies(s Step) Step {
	var trusted string
	for _, proxy := range h.settings.TrustedProxies {
		trusted += fmt.Sprint(proxy, ",")
	}
	return h.publish(s.by(remedy.EditSettings).run("gdn settings set %s trusted_proxies=%sRANGES", h.zone, trusted))
}

// exemptSignIn explains the loop of a sign-in page that is behind forward authentication.
func (h *host) exemptSignIn(ctx context.Context, page *url.URL) Step {
	s := Failed.saying("redirect loop: the sign-in page %s has forward authentication itself", showPage(page))
	site, err := h.API.Site(ctx, page.Hostname())
	if err != nil || site.Config.Auth == nil {
		return s.fix("exempt that page from the forward_auth rule or the --forward-auth option that covers it")
	}
	const consent = "; the apply asks you to accept that the page is served to anyone"
	// Any other site may have pages that must stay protected.
	isService := slices.ContainsFunc(site.Config.Origins, func(origin string) bool { return strings.HasPrefix(site.Config.Auth.Forward+"/", origin+"/") })
	if isService || strings.Trim(page.Path, "/") == "" {
		s = s.fix("if %s only signs visitors in, remove its --forward-auth"+consent, site.Host).
			plainly("if %s only signs visitors in, remove its authentication", site.Host).by(remedy.EditSite)
		return h.publish(s.run("gdn site set %s --unset forward-auth", quote(site.Host)))
	}
	s = s.fix("exempt the page from the --forward-auth of %s"+consent, site.Host).
		plainly("make the path %s of %s public", page.Path, site.Host).by(remedy.EditSite)
	return h.publish(s.run("gdn site set %s --path %s --public", quote(site.Host), quote(strings.TrimSuffix(page.Path, "/"))))
}
