package decision

import (
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
	"github.com/guardyn-edge/guardyn/internal/syntax/fieldname"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
)

// Values of Cache.Bypass. [Uncacheable] returns further reasons.
const (
	BypassDisabled       = "disabled" // the site, zone or node has no cache
	BypassMethod         = "method"   // neither GET nor HEAD
	BypassRule           = "rule"
	BypassBody           = "body"            // the request has a body
	BypassKey            = "key"             // the key exceeds cache.MaxKey
	BypassConnectionAuth = "connection-auth" // NTLM, Negotiate or a pinned origin connection
)

// Cache describes how the cache handles a forwarded request.
type Cache struct {
	// Bypass is the reason not to look up or store the response, or "".
	Bypass string
	// Policy is the zone's policy with the rules applied, unless the cache is disabled.
	Policy cache.Policy
	// Key and Credentials are valid if Bypass is empty. Credentials reports whether the client sent
	// something like an API key, outside the Authorization header.
	Key         cache.Key
	Credentials bool

	confined bool // see cache.Asked.Confined
}

// Asked returns the cache's view of a request with the forwarded headers h.
func (c *Cache) Asked(h http.Header, generation uint64) cache.Asked {
	return cache.Asked{
		Header: h, Authorized: len(h["Authorization"]) > 0, Cookies: len(h["Cookie"]) > 0,
		Credentials: c.Credentials, Confined: c.confined, Generation: generation,
	}
}

// planCache completes d.Cache after the request phases.
func (d *Decision) planCache(z *edge.Zone, r *Request) {
	c := &d.Cache
	c.Key = cache.Key{
		Zone: z.Config.ID, Apex: z.Config.Name, Scheme: r.Scheme, Host: r.Host, Path: requesttarget.Fold(r.Path),
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		c.Bypass = BypassMethod
		return
	}
	c.Key.Query = c.Policy.Query.Of(r.Query)
	switch {
	case c.Policy.Bypass:
		c.Bypass = BypassRule
	case r.ContentLength != 0:
		c.Bypass = BypassBody
	case c.Key.Len() > cache.MaxKey:
		c.Bypass = BypassKey
	default:
		c.Bypass = Uncacheable(r.Header)
	}
	if c.Bypass == "" {
		path, query := r.ForwardedParts()
		d.distinguishSpelling(r, path, query)
		except := append(append(make([]string, 0, 4), "Authorization"), d.ruleCredentials...)
		c.Credentials = credential.InRequest(r.Header, strings.ReplaceAll(query, ";", "&"), except)
	}
}

// CachePolicyUnder returns the cache policy that z, a later version of the zone, gives a request
// that was already forwarded as d. Only the cache phase and later phases are evaluated again.
// z.Cache must not be nil.
func (d *Decision) CachePolicyUnder(z *edge.Zone, r *Request) cache.Policy {
	next := Decision{skipped: d.skippedBeforeCache, Cache: Cache{Policy: *z.Cache}}
	next.Cache.Policy.Sent = d.Cache.Policy.Sent // the headers were sent under the old rules
	next.Cache.Policy.Variant = d.Cache.Policy.Variant
	next.selectBackend(z, r, nil)
	if site := SiteOf(z, r.Host); site != nil {
		policy := &next.Cache.Policy
		policy.Bypass = policy.Bypass || site.Config.NoCache
		if next.Pool == "" && next.Function == "" {
			policy.Pool = site.Route(r.Path).Pool
		}
	}
	if _, query := r.ForwardedParts(); query != r.Query && z.Cache.Query != d.Cache.Policy.Query {
		next.Cache.Policy.Bypass = true // Variant covers the parameters that the old policy selected
	}
	return next.Cache.Policy
}

// Uncacheable returns the reason a request with headers h must bypass the cache, or "". Such
// headers are Upgrade, Expect, NTLM or Negotiate authorization, conditions that only the origin can
// evaluate, and overrides of the method, path or host.
func Uncacheable(h http.Header) string {
	for name := range h {
		switch name[0] {
		case 'X', 'x', 'F', 'f', 'R', 'r':
			if override(name) {
				return "override"
			}
		case 'A':
			if name == "Authorization" && credential.ConnectionBound(h[name]) {
				return BypassConnectionAuth
			}
		case 'E':
			if name == "Expect" {
				return "expect"
			}
		case 'I':
			if name == "If-Match" || name == "If-Unmodified-Since" {
				return "conditional"
			}
		case 'U':
			if name == "Upgrade" {
				return "upgrade"
			}
		}
	}
	return ""
}

// override reports whether an origin might treat the header, under any spelling, as overriding the
// method, path, host, scheme or response format.
func override(name string) bool {
	name = fieldname.Read(name)
	switch name {
	case "Front-End-Https", "Rsc", "X-Arr-Ssl", "X-Backend-Host", "X-Host", "X-Host-Override", "X-Matched-Path", "X-Method-Override",
		"X-Nextjs-Data", "X-Now-Route-Matches", "X-Proto", "X-Protocol", "X-Request-Uri", "X-Scheme", "X-Script-Name", "X-Url-Scheme",
		"X-Waws-Unencoded-Url":
		return true
	}
	for _, prefix := range [...]string{"X-Http-", "X-Invoke-", "X-Middleware-", "X-Original-", "X-Override-", "X-Rewrite-"} {
		if strings.HasPrefix(name, prefix) {
			return !fieldname.AddressClaim(name) // a trusted proxy may add these to every request
		}
	}
	return false
}
