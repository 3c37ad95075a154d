package doctor

import (
	"context"
	"net/http"
	"net/url"

	"github.com/guardyn-edge/guardyn/api/client"
)

// awaitsHTTPS reports whether u is an http:// URL of an HTTPS-only site that has no usable certificate
// yet. Nodes serve such a URL instead of redirecting it to HTTPS.
func (h *host) awaitsHTTPS(u *url.URL) bool {
	httpsOnly := h.site != nil && h.site.Config.HTTPSOnly
	uncertified := h.tls != nil && !h.hasCertificate
	isPlainURL := u.Scheme == "http" && u.Hostname() == h.name.String()
	return httpsOnly && uncertified && isPlainURL
}

// route is like simulate, but ignores the redirect to HTTPS of a site that has no certificate yet.
func (h *host) route(ctx context.Context, u *url.URL) (*client.RuleTestResult, error) {
	result, err := h.simulate(ctx, u)
	if err != nil || !h.awaitsHTTPS(u) {
		return result, err
	}
	if result.Location == "" || decidingRule(result) != nil {
		return result, nil
	}
	secure := *u
	secure.Scheme = "https"
	return h.simulate(ctx, &secure)
}

// withholdsSignIn reports whether a visit ended with the 503 that replaces a sign-in until the site has
// a certificate. An origin can send 503 too, so it repeats the request with a claim of HTTPS, which gets the 401.
func (h *host) withholdsSignIn(ctx context.Context, v visit, route *client.RuleTestResult) bool {
	last := v.last()
	if last.status != http.StatusServiceUnavailable || !h.awaitsHTTPS(last.url) {
		return false
	}
	again := h.send(ctx, v.via.http.address, hop{url: last.url, claimsHTTPS: true}, nil)
	leadsToPortal := len(route.AuthPools) > 0 && again.location != nil
	return again.status == http.StatusUnauthorized || leadsToPortal
}
