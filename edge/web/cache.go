package web

import (
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/http1"
	"github.com/guardyn-edge/guardyn/internal/credential"
	"github.com/guardyn-edge/guardyn/internal/fieldname"
	"github.com/guardyn-edge/guardyn/zone"
)

// caching holds an exchange's cache state. The zero value means that the cache is not used.
type caching struct {
	on         bool // caching is enabled for the zone
	background bool // background fetch without a client
	policy     cache.Policy
	sent       cache.Changes // header changes made by transform_request rules
	skips      skips         // phases skipped by earlier rules
	asked      cache.Asked
	key        cache.Key
	found      cache.Found
	// conditions holds the client's conditional headers, which are withheld from the origin when
	// filling the cache.
	conditions cache.Conditions
	// forwarded is the fwd reason reported in Cache-Status.
	forwarded string
	begun     time.Time
	// ruleCredentials names the credential headers that rules set. They are part of the cache key.
	ruleCredentials []string

	flight      *cache.Flight // cache fill led by this exchange, or nil
	validating  bool          // revalidating flight.Base
	again       bool          // the 304 did not match; retry without validators
	conditional bool          // the client's conditional headers were removed
	over        bool          // the flight has ended or was released
	whole       bool          // the whole body arrived with the headers
	object      *cache.Object // object being filled
	setCookie   []string      // Set-Cookie values, which are not cached
	served      bool          // the client's response is complete
	waited      bool          // waited for a response that it could not use
	told        told          // Cache-Status details, unless a hit
	stream      *clientStream // copies the flight to the client, or nil
	unhook      func()        // stops watching for client disconnection
	outcome     string        // cache result for the access log
}

// cachePhase applies matching cache rules to the zone's policy, then serves from the cache or
// prepares to fill it. It reports whether it sent a response.
func (x *exchange) cachePhase(name zone.Phase) bool {
	x.findPin()
	s := x.server
	if s.config.Cache == nil || x.zone.Cache == nil {
		return false
	}
	c := &x.cache
	c.on = true
	c.policy, c.skips.cache = *x.zone.Cache, x.skipped[name]
	c.policy.Sent = c.sent
	if x.zone.Rules != nil && !x.skipped[name] {
		for rule := range x.zone.Rules.Matching(name, &x.rule) {
			if x.common(rule) {
				break
			}
			if rule.Action == zone.ActionCache {
				c.policy.Apply(&rule.Parameters)
			}
		}
	}
	if x.r.Method != http.MethodGet && x.r.Method != http.MethodHead {
		x.tellMethod()
		return false
	}
	h := x.r.Header
	c.key = cache.Key{
		Zone: x.zone.Config.ID, Apex: x.zone.Config.Name, Scheme: x.scheme, Host: x.rule.Host, Path: x.rule.Path, Query: c.policy.Query.Of(x.rule.Query),
	}
	why := x.notCached()
	if c.policy.Bypass {
		why = "rule"
	}
	if why != "" {
		s.config.Cache.Count(cache.Bypass)
		x.tell("bypass", told{forwarded: forwardedBypass, detail: why})
		return false
	}
	c.asked = cache.Asked{
		Header: h, Authorized: len(h["Authorization"]) > 0, Cookies: len(h["Cookie"]) > 0, Generation: x.view.Generation(),
		Credentials: credential.InRequest(h, x.rule.Query, c.ruleCredentials),
	}
	if x.choose() || x.fromCache() {
		return true
	}
	x.chosen()
	return false
}

// notCached returns the reason the request must bypass the cache, or "". A request bypasses it if
// it has a body, an oversized key or a header rejected by Uncacheable.
func (x *exchange) notCached() string {
	r := x.r
	if x.body != nil || r.ContentLength != 0 {
		return "body"
	}
	if x.cache.key.Len() > cache.MaxKey {
		return "key"
	}
	if x.pin != nil {
		return reasonConnectionAuth
	}
	return Uncacheable(r.Header)
}

// reasonConnectionAuth is the Cache-Status detail for a client that uses NTLM or Negotiate.
const reasonConnectionAuth = "connection-auth"

// Uncacheable returns the reason a request with headers h must bypass the cache, or "". Such
// headers are Upgrade, Expect, conditions that only the origin can evaluate, and overrides of the
// method, path or host.
func Uncacheable(h http.Header) string {
	for name := range h {
		switch name[0] {
		case 'X', 'x', 'F', 'f', 'R', 'r':
			if override(name) {
				return "override"
			}
		case 'A':
			if name == "Authorization" && credential.ConnectionBound(h[name]) {
				return reasonConnectionAuth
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

// maxRounds limits how many flights a request waits for. It tries again when the shared response
// does not match its Vary headers.
const maxRounds = 3

// fromCache serves a cached or in-flight response. If it returns false, the caller must forward the
// request. The response then fills x.cache.flight, if set.
func (x *exchange) fromCache() (answered bool) {
	s, c := x.server, &x.cache
	store := s.config.Cache
	for round := 1; ; round++ {
		now := s.config.Now()
		c.found = store.Lookup(&c.key, &c.policy, &c.asked, now)
		o := c.found.Object
		switch c.found.Outcome {
		case cache.Fresh:
			x.hit(o, now, cache.Hit)
			return true
		case cache.Stale:
			if resting := o.Resting(now); resting || o.WhileRevalidating(now) {
				if !resting {
					x.refresh()
				}
				x.hit(o, now, cache.StaleHit)
				return true
			}
			c.forwarded = forwardedStale
		case cache.Unselected:
			c.forwarded = forwardedVaryMiss
		case cache.Unshared:
			c.forwarded = forwardedRequest
		default:
			c.forwarded = forwardedURIMiss
		}
		if round == 1 {
			x.countMiss()
		}
		if len(c.asked.Header["Cache-Control"]) > 0 && http1.Lists(c.asked.Header["Cache-Control"], "only-if-cached") {
			x.tell("miss", told{detail: "only-if-cached"}) // RFC 9111 §5.2.1.7
			x.fail(http.StatusGatewayTimeout, "The resource is not cached, and the request specified only-if-cached.")
			return true
		}
		if x.r.Method == http.MethodHead {
			x.tell("miss", told{forwarded: c.forwarded})
			return false
		}
		if c.asked.Authorized || c.found.Outcome == cache.Unshared || c.found.Outcome == cache.Passing || round > maxRounds {
			x.alone()
			return false
		}
		flight, leads := store.Join(&c.key, &c.policy, &c.found)
		switch {
		case flight == nil:
			x.alone()
			return false
		case leads && len(c.asked.Header["Range"]) == 0:
			x.lead(flight)
			return false
		case leads:
			// For a range request, fetch the whole object in the background and wait for that
			// flight.
			flight.Share()
			if !x.fetch(flight) {
				flight.Release(now, false)
				flight.Leave()
				flight.Close()
				x.alone()
				return false
			}
		}
		answered, again := x.await(flight, leads)
		if answered {
			return true
		}
		c.waited = c.waited || !leads
		if !again {
			x.alone()
			return false
		}
	}
}

func (x *exchange) countMiss() {
	kind := cache.Miss
	if x.cache.found.Object != nil {
		kind = cache.Expire
	}
	x.server.config.Cache.Count(kind)
	x.cache.outcome = "miss"
}

// invalidate evicts the target of a successful unsafe request, and same-host URLs in Location and
// Content-Location (RFC 9111 §4.4). It covers both http and https.
func (x *exchange) invalidate(h http.Header) {
	x.invalidateTarget(x.rule.Path, x.rule.Query)
	for _, name := range [...]string{"Location", "Content-Location"} {
		for _, v := range h[name] {
			ref, err := url.Parse(v)
			if err != nil {
				continue
			}
			if ref.Host != "" {
				if host, err := zone.NormalizeHost(ref.Host); err != nil || host != x.rule.Host {
					continue
				}
			}
			base := url.URL{Scheme: x.scheme, Host: x.rule.Host, Path: "/"}
			if self, err := base.Parse(x.rule.Path); err == nil {
				base = *self
			}
			if path, query, err := zone.NormalizeTarget(base.ResolveReference(ref).RequestURI()); err == nil {
				x.invalidateTarget(path, query)
			}
		}
	}
}

func (x *exchange) invalidateTarget(path, query string) {
	k := cache.Key{Zone: x.zone.Config.ID, Apex: x.zone.Config.Name, Host: x.rule.Host, Path: path, Query: x.cache.policy.Query.Of(query)}
	for _, k.Scheme = range [...]string{"http", "https"} {
		x.server.config.Cache.Invalidate(&k)
	}
}
