package decision

import (
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/http/cookie"
	"github.com/guardyn-edge/guardyn/internal/syntax/fieldname"
	"github.com/guardyn-edge/guardyn/zone"
)

// Location returns a redirect rule's destination for a request with the given query.
func Location(p zone.Parameters, query string) string {
	if p.PreserveQuery && query != "" {
		return withQuery(p.Location, query)
	}
	return p.Location
}

// withQuery appends a query to a URL, before its fragment.
func withQuery(location, query string) string {
	base, fragment, found := strings.Cut(location, "#")
	sep := "?"
	if strings.Contains(base, "?") {
		sep = "&"
	}
	if base += sep + query; found {
		base += "#" + fragment
	}
	return base
}

// ChangeRequest applies a set_header or remove_header action to request headers. It returns false
// if rules may not modify that header.
func ChangeRequest(h http.Header, action zone.Action, p *zone.Parameters) bool {
	name := http.CanonicalHeaderKey(p.Name)
	if !fieldname.SettableInRequest(name) {
		return false
	}
	delete(h, name)
	if action == zone.ActionSetHeader {
		h[name] = []string{p.Value}
		if name == "Cookie" {
			h[name] = cookie.Normalize(h[name])
		}
	}
	return true
}

// challengePath is the prefix for ACME HTTP-01 challenges, which use plain HTTP (RFC 8555 §8.3).
const challengePath = "/.well-known/acme-challenge/"

// ToHTTPS returns the status and location of the always_https redirect, which precedes rule
// evaluation. status is 0 if no redirect applies.
func ToHTTPS(s *zone.Settings, scheme, host, path, query string) (status int, location string) {
	if !s.AlwaysHTTPS || scheme == "https" || strings.HasPrefix(path, challengePath) {
		return 0, ""
	}
	location = "https://" + host + path
	if query != "" {
		location += "?" + query
	}
	return http.StatusPermanentRedirect, location
}
