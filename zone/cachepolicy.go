package zone

import (
	"maps"
	"slices"
	"strings"
)

// maxQueryParameters is how many query parameters a cache policy may name.
const maxQueryParameters = 64

// CachePolicy holds a zone's default cache settings, which cache rules can override. The zero
// value caches only responses whose origin states a lifetime or requires revalidation.
type CachePolicy struct {
	// Disabled turns the cache off for the zone.
	Disabled bool `json:"disabled,omitzero"`
	// DefaultTTL is the freshness lifetime used when the origin specifies none, except for
	// requests with cookies or credentials and for event streams. MaxTTL caps all lifetimes.
	DefaultTTL           Duration `json:"default_ttl,omitzero"`
	MaxTTL               Duration `json:"max_ttl,omitzero"`
	StaleWhileRevalidate Duration `json:"stale_while_revalidate,omitzero"`
	StaleIfError         Duration `json:"stale_if_error,omitzero"`
	// QueryMode selects the query parameters in the cache key: all (default), none, include or
	// exclude. QueryParameters lists up to 64 sorted names for include or exclude.
	QueryMode       string   `json:"query_mode,omitempty"`
	QueryParameters []string `json:"query_parameters,omitempty"`
	// StoreSetCookie allows caching responses that have Set-Cookie. The header itself is not
	// stored.
	StoreSetCookie bool `json:"store_set_cookie,omitzero"`
	// HeuristicFreshness derives a lifetime from Last-Modified for responses that state none
	// (RFC 9111 §4.2.2). Like DefaultTTL, it never applies to credentials or event streams.
	HeuristicFreshness bool `json:"heuristic_freshness,omitzero"`
	// StatusTTL replaces DefaultTTL for the statuses that it lists, which can include 302, 307, 404
	// and 410.
	StatusTTL map[string]Duration `json:"status_ttl,omitempty" doc:"Lifetimes by status, such as 404, that replace default_ttl."`
	// FillOnHead makes a HEAD request that misses the cache also fetch the response for later requests.
	FillOnHead bool `json:"fill_on_head,omitzero" doc:"Whether a HEAD request that misses the cache also fills it, with a GET in the background."`
}

// ttlStatuses lists the keys of StatusTTL. Other errors depend on the request, or pass.
var ttlStatuses = []string{"200", "203", "204", "300", "301", "302", "307", "308", "404", "410"}

// normalStatusTTL validates the lifetimes by status and returns a copy, which is nil if there are none.
func (c CachePolicy) normalStatusTTL(bad *problems) map[string]Duration {
	if len(c.StatusTTL) == 0 {
		return nil
	}
	for _, status := range sortedKeys(c.StatusTTL) {
		switch ttl := c.StatusTTL[status]; {
		case !slices.Contains(ttlStatuses, status):
			bad.addf("status_ttl: status %s cannot be given a lifetime; use one of %s", quote(status), strings.Join(ttlStatuses, ", "))
		case ttl == 0:
			bad.addf("status_ttl: the lifetime of %s must be at least 1s", status)
		case c.MaxTTL != 0 && ttl > c.MaxTTL:
			bad.addf("status_ttl: the lifetime of %s is %s, which is over max_ttl %s", status, ttl, c.MaxTTL)
		default:
			checkAge(bad, "status_ttl of "+status, ttl)
		}
	}
	return maps.Clone(c.StatusTTL)
}

// Normalize returns c in normal form, or an error listing every problem. Durations must be whole
// seconds and at most 366 days.
func (c CachePolicy) Normalize() (CachePolicy, error) {
	var bad problems
	checkAge(&bad, "default_ttl", c.DefaultTTL)
	checkAge(&bad, "max_ttl", c.MaxTTL)
	checkAge(&bad, "stale_while_revalidate", c.StaleWhileRevalidate)
	checkAge(&bad, "stale_if_error", c.StaleIfError)
	if c.MaxTTL != 0 && c.DefaultTTL > c.MaxTTL {
		bad.addf("default_ttl %s is over max_ttl %s", c.DefaultTTL, c.MaxTTL)
	}
	c.StatusTTL = c.normalStatusTTL(&bad)
	names := len(c.QueryParameters)
	switch c.QueryMode {
	case "", "all", "none":
		if names > 0 {
			bad.addf("query_parameters requires query_mode include or exclude")
		}
	case "include", "exclude":
		if names == 0 {
			bad.addf("query_parameters are missing; query_mode %s needs them", c.QueryMode)
		}
	default:
		bad.addf("query_mode %s: use all, none, include or exclude", quote(c.QueryMode))
	}
	zeroDefault(&c.QueryMode, "all")
	c.QueryParameters = sortedUnique(c.QueryParameters)
	if len(c.QueryParameters) > maxQueryParameters {
		bad.addf("query_parameters has %d entries, but the limit is %d", len(c.QueryParameters), maxQueryParameters)
	}
	if slices.Contains(c.QueryParameters, "") {
		bad.addf("query_parameters must not contain an empty name")
	}
	for _, s := range c.QueryParameters {
		bad.add(checkText(s, "query parameter "+quote(s), 256))
	}
	if err := bad.err(); err != nil {
		return CachePolicy{}, err
	}
	return c, nil
}
