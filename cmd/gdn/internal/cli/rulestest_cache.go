package cli

import (
	"net/http"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/web"
	"github.com/guardyn-edge/guardyn/internal/credential"
	"github.com/guardyn-edge/guardyn/zone"
)

// cacheOutcome describes how the cache would handle a request. If the cache is bypassed, only
// Without is set: to disabled, method, rule or the request property that prevents caching.
type cacheOutcome struct {
	Without string `json:"without,omitempty"`
	// Key is the URL part of the cache key. The key also includes the selected Pool or Function.
	Key      string `json:"key,omitempty"`
	Pool     string `json:"pool,omitempty"`
	Function string `json:"function,omitempty"`
	// Fields lists the request headers that rules set or removed. They are part of the cache key.
	Fields []string `json:"fields,omitempty"`
	// TTL comes from a rule and overrides the response's lifetime. DefaultTTL applies if the
	// response has none. MaxTTL caps every lifetime.
	TTL        zone.Duration `json:"ttl,omitzero"`
	DefaultTTL zone.Duration `json:"default_ttl,omitzero"`
	MaxTTL     zone.Duration `json:"max_ttl,omitzero"`
	// How long a stale response may be served. A rule's value overrides the response's.
	StaleWhileRevalidate zone.Duration `json:"stale_while_revalidate,omitzero"`
	StaleIfError         zone.Duration `json:"stale_if_error,omitzero"`
	// Heuristic is set if a lifetime may be derived from Last-Modified.
	Heuristic bool `json:"heuristic_freshness,omitzero"`
	// Credentials is set if cookies or credentials turn off default_ttl or the heuristic.
	Credentials bool `json:"credentials,omitzero"`
}

// cachePart returns the cache outcome for a request after the rules have been applied.
func (o *testOutcome) cachePart(z *zone.Zone, p *cache.Policy, r *rules.Request) *cacheOutcome {
	switch why := web.Uncacheable(r.Header); {
	case o.Status != 0:
		return nil // the request never reaches the cache
	case p == nil:
		return &cacheOutcome{Without: "disabled"}
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		return &cacheOutcome{Without: "method"}
	case p.Bypass:
		return &cacheOutcome{Without: "rule"}
	case why != "":
		return &cacheOutcome{Without: why}
	}
	if key := (cache.Key{Zone: z.ID, Scheme: r.Scheme, Host: r.Host, Path: r.Path, Query: p.Query.Of(r.Query)}); key.Len() > cache.MaxKey {
		return &cacheOutcome{Without: "key"}
	}
	out := &cacheOutcome{
		Key: r.Scheme + "://" + r.Host + target(r.Path, p.Query.Of(r.Query)), Function: o.Function, Fields: o.changed,
		TTL: zone.Duration(p.TTL), DefaultTTL: zone.Duration(p.DefaultTTL), MaxTTL: zone.Duration(p.MaxTTL),
		StaleWhileRevalidate: zone.Duration(p.StaleWhileRevalidate), StaleIfError: zone.Duration(p.StaleIfError),
	}
	personal := len(r.Header["Cookie"])+len(r.Header["Authorization"]) > 0 ||
		credential.InRequest(r.Header, r.Query, o.changed)
	out.Heuristic = p.HeuristicFreshness && !personal
	if personal && (p.DefaultTTL > 0 || p.HeuristicFreshness) {
		out.DefaultTTL, out.Credentials = 0, true
	}
	if out.Function == "" {
		out.Pool = o.Pool
	}
	return out
}

// String returns a one-line description of the outcome.
func (c *cacheOutcome) String() string {
	switch c.Without {
	case "":
	case "disabled":
		return "not cached: the zone's cache is turned off"
	case "method":
		return "not cached: only GET and HEAD responses are cached"
	case "rule":
		return "not cached: bypassed by a rule"
	default:
		return "not cached because of the request: " + c.Without
	}
	var b strings.Builder
	b.WriteString("cached as " + c.Key)
	switch {
	case c.Function != "":
		b.WriteString(" for function " + c.Function)
	case c.Pool != "":
		b.WriteString(" for pool " + c.Pool)
	}
	if len(c.Fields) > 0 {
		b.WriteString(", keyed on the rule-modified headers " + join(c.Fields))
	}
	switch {
	case c.TTL > 0:
		b.WriteString(", fresh for " + c.TTL.String() + " regardless of response headers")
	case c.DefaultTTL > 0:
		b.WriteString(", TTL from the response headers, default " + c.DefaultTTL.String())
	case c.Credentials:
		b.WriteString(", only if the response states a lifetime (the request has cookies or credentials)")
	case c.Heuristic:
		b.WriteString(", fresh for the response's lifetime, or else one estimated from Last-Modified")
	default:
		b.WriteString(", TTL from the response headers")
	}
	for _, part := range []struct {
		d    zone.Duration
		text string
	}{
		{c.MaxTTL, " at most"}, {c.StaleWhileRevalidate, " stale-while-revalidate"}, {c.StaleIfError, " stale-if-error"},
	} {
		if part.d > 0 {
			b.WriteString(", " + part.d.String() + part.text)
		}
	}
	return b.String()
}

// cacheRule describes the effect of a cache rule.
func cacheRule(p zone.Parameters) string {
	if p.Bypass {
		return "bypasses the cache"
	}
	var parts []string
	for _, part := range []struct {
		d    time.Duration
		text string
	}{
		{time.Duration(p.TTL), "fresh for "},
		{time.Duration(p.StaleWhileRevalidate), "stale-while-revalidate "},
		{time.Duration(p.StaleIfError), "stale-if-error "},
	} {
		if part.d > 0 {
			parts = append(parts, part.text+zone.Duration(part.d).String())
		}
	}
	return "caches the response: " + join(parts)
}
