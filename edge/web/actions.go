package web

import (
	"net/http"

	"github.com/guardyn-edge/guardyn/edge/internal/decision"
	"github.com/guardyn-edge/guardyn/zone"
)

// Location returns a redirect rule's destination for a request with the given query.
func Location(p zone.Parameters, query string) string {
	return decision.Location(p, query)
}

// ChangeRequest applies a set_header or remove_header action to request headers. It returns false
// if rules may not modify that header.
func ChangeRequest(h http.Header, action zone.Action, p *zone.Parameters) bool {
	return decision.ChangeRequest(h, action, p)
}

// Rewritten returns the normalised path and query produced by a rewrite rule.
func Rewritten(p zone.Parameters, path, query string) (newPath, newQuery string, err error) {
	return decision.Rewritten(p, path, query)
}

// ToHTTPS returns the status and location of the always_https redirect, which precedes rule
// evaluation. status is 0 if no redirect applies.
func ToHTTPS(s *zone.Settings, scheme, host, path, query string) (status int, location string) {
	return decision.ToHTTPS(s, scheme, host, path, query)
}

// Uncacheable returns the reason a request with headers h must bypass the cache, or "". Such
// headers are Upgrade, Expect, NTLM or Negotiate authorization, conditions that only the origin can
// evaluate, and overrides of the method, path or host.
func Uncacheable(h http.Header) string {
	return decision.Uncacheable(h)
}
