package replay

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/http/cookie"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

// entry is a request as the cache sees it under one configuration.
type entry struct {
	lookedUp bool
	key      cache.Key
	policy   cache.Policy
	asked    cache.Asked
	object   *cache.Object // the sampled response, if the cache would reuse it without asking the backend
	lifetime time.Duration // of object
}

func (o *outcome) lookUp() *entry {
	if !o.served || o.Cache.Bypass != "" {
		return &entry{}
	}
	return &entry{lookedUp: true, key: o.Cache.Key, policy: o.Cache.Policy, asked: o.Cache.Asked(o.request.Header, 0)}
}

// store is like lookUp, and also offers the response to v to the cache.
func (o *outcome) store(v *exchange) *entry {
	e := o.lookUp()
	if !e.lookedUp || v.response.Status == 0 {
		return e
	}
	at, err := http.ParseTime(v.response.Header.Get("Date"))
	if err != nil {
		at = v.At
	}
	object, _ := e.policy.Judge(&e.asked, &cache.Head{Status: v.response.Status, Header: v.response.Header, Requested: at, Received: at})
	if object != nil && (object.TTL(at) > 0 || object.WhileRevalidating(at)) {
		e.object, e.lifetime = object, object.TTL(at)
	}
	return e
}

// serves reports whether the response in e would be sent for the request other.
func (e *entry) serves(other *entry) bool {
	return e.object != nil && other.lookedUp && e.key == other.key && e.policy == other.policy &&
		e.object.Matches(other.asked.Header) && e.object.Coalescible(&other.asked)
}

// longLifetime is the time after which an outdated response counts as a failure.
const longLifetime = time.Hour

// outlastsContent reports whether the configuration, and not the origin, keeps a response of an
// application for long. Its clients would miss every update until a purge.
func (e *entry) outlastsContent(v *exchange) bool {
	h := v.response.Header
	originAllows := reuseOf(h, "Cache-Control") >= reuseFresh || reuseOf(h, "Cdn-Cache-Control") >= reuseFresh || h["Expires"] != nil
	isXML := strings.HasSuffix(mediaType(h), "xml") && !v.static() // an SVG image is static
	isData := isXML || strings.HasSuffix(mediaType(h), "json")
	return e.object != nil && e.lifetime > longLifetime && isData && !originAllows
}

// cached is a request that the new configuration looks up in the cache.
type cached struct {
	sampleEffect
	was, now *entry
	target   string // as forwarded after the change
	changed  bool
	reported bool
}

// Harmful effects on the cache.
const (
	sharedByUsers     = "cached and served to other users"
	guestPageForUsers = "cached, so signed-in users get the anonymous page"
	sharedByURLs      = "cached and served for other query strings"
	sharedByVariants  = "cached and served to requests that need another variant"
	cookieNotStored   = "cached and served without its Set-Cookie header"
	keptTooLong       = "cached for over an hour, although the origin does not say that it stays the same"
)

func (z *zoneRun) cacheHarm(c *cached, what string) {
	c.reported = true
	z.add(c.harm(evidence.KindCache, what, what, c.source))
}

// checkCache compares how the cache handles one request. It returns a description of a harmless
// difference, or "".
func (z *zoneRun) checkCache(f sampleEffect, before, after *outcome) string {
	v := f.visit
	c := &cached{sampleEffect: f, was: before.store(v), now: after.store(v), target: after.request.Target}
	c.changed = c.was.lookedUp != c.now.lookedUp || c.was.key != c.now.key || c.was.policy != c.now.policy
	if c.now.lookedUp {
		z.cached = append(z.cached, c)
	}
	if !c.changed {
		return ""
	}
	if policy := after.zone.Config.CachePolicy; digest(policy) != digest(before.zone.Config.CachePolicy) {
		c.source = digest(policy)
	}
	c.source += z.changedRules(before, after, func(r *rules.Rule) bool {
		return r.Phase == zone.PhaseCache || r.Phase == zone.PhaseTransformRequest && credential.Header(r.Parameters.Name)
	})
	switch {
	case c.now.object == nil && c.was.object == nil:
	case c.now.object == nil:
		return "no longer cached"
	case v.user != "" && (z.newlyServes(c, otherUser(v.request)) || z.newlyServes(c, anonymous(v.request))) && z.history().personal(v):
		z.cacheHarm(c, sharedByUsers)
	case z.ignoresUnnamed(c, after):
		z.cacheHarm(c, sharedByURLs)
	case c.was.object == nil && v.response.Header["Set-Cookie"] != nil && !v.looksPublic():
		z.cacheHarm(c, cookieNotStored)
	case c.Harmful && c.now.outlastsContent(v) && !c.was.outlastsContent(v):
		z.cacheHarm(c, keptTooLong)
	case c.was.object == nil:
		return "cached"
	case c.was.key != c.now.key:
		return "cached under another key"
	case c.was.policy.TTL != c.now.policy.TTL:
		return "cached for another time"
	}
	return ""
}

// newlyServes reports whether only the new configuration would send the response of c for r.
func (z *zoneRun) newlyServes(c *cached, r *traffic.Request) bool {
	return c.now.serves(evaluate(z.After, r).lookUp()) && !c.was.serves(evaluate(z.Before, r).lookUp())
}

// ignoresUnnamed reports whether the new key omits query parameters that the policy does not name,
// and that the response may depend on.
func (z *zoneRun) ignoresUnnamed(c *cached, after *outcome) bool {
	r := c.visit.request
	ignored := lostParameters(after.request.Query, "?"+after.request.Query, "?"+c.now.key.Query)
	if len(ignored) == 0 || after.zone.Config.CachePolicy.QueryMode == "exclude" {
		return false
	}
	r.RawTarget, r.Query = "", without(r.Query, func(name string) bool { return slices.Contains(ignored, name) && !traffic.Tracking(name) })
	return z.newlyServes(c, &r) && z.history().mayNeed(c.visit, ignored)
}

// anonymous returns r without its credentials.
func anonymous(r traffic.Request) *traffic.Request {
	r.RawTarget, r.Query, r.Header = "", without(r.Query, credentialParameter), r.Header.Clone()
	for name := range r.Header {
		if credential.Header(name) {
			delete(r.Header, name)
		}
	}
	return &r
}

// otherUser returns r with different values for its credentials.
func otherUser(r traffic.Request) *traffic.Request {
	const suffix = "0"
	var cookies []string
	for name, value := range cookie.All(r.Header["Cookie"]) {
		cookies = append(cookies, name+"="+value+suffix)
	}
	r.Header = r.Header.Clone()
	for name := range r.Header {
		if credential.Header(name) {
			r.Header[name][0] += suffix
		}
	}
	if cookies != nil {
		r.Header.Set("Cookie", strings.Join(cookies, "; "))
	}
	pairs := strings.Split(r.Query, "&")
	for i, pair := range pairs {
		if credentialParameter(pair) {
			pairs[i] += suffix
		}
	}
	r.RawTarget, r.Query = "", strings.Join(pairs, "&")
	return &r
}

// maxPartners limits the samples that each is compared with. They are in random order.
const maxPartners = 64

// reportSharedEntries reports the requests that would now get another sample's response.
func (z *zoneRun) reportSharedEntries() {
	byKey := map[cache.Key][]*cached{}
	for _, c := range z.cached {
		byKey[c.now.key] = append(byKey[c.now.key], c)
	}
	for _, group := range byKey {
		writers := slices.DeleteFunc(slices.Clone(group), func(c *cached) bool { return c.now.object == nil })
		for _, reader := range group {
			for _, writer := range writers[:min(len(writers), maxPartners)] {
				if reader.reported || !reader.Harmful {
					break
				}
				if !reader.changed && !writer.changed || !writer.now.serves(reader.now) || writer.was.serves(reader.was) {
					continue
				}
				if what := z.conflict(writer, reader); what != "" {
					if !reader.changed {
						reader.source = writer.source
					}
					z.cacheHarm(reader, what)
				}
			}
		}
	}
}

// conflict returns why the writer's response is wrong for the reader, or "".
func (z *zoneRun) conflict(writer, reader *cached) string {
	a, b := writer.visit, reader.visit
	switch {
	case a.resource != b.resource:
		// If the forwarded targets are equal, a rewrite is the cause.
		if writer.target != reader.target && z.history().distinct(a, b) {
			return sharedByURLs
		}
	case a.user != b.user && b.user != "" && compareResponses(a, b) == dependent && z.history().onUser(b) == dependent:
		if a.user == "" {
			return guestPageForUsers
		}
		return sharedByUsers
	case a.user == "" && b.user != "" && compareResponses(a, b) == unknown && b.markedPrivate() && !a.markedPrivate():
		return guestPageForUsers // the bodies are unknown, but the origin tells the two apart
	case a.Learned != nil || b.Learned != nil: // an entry merges the variants of its URL
	case a.response.Status == b.response.Status:
		x, y := a.response.Header, b.response.Header
		if mediaType(x) != mediaType(y) || x.Get("Content-Language") != y.Get("Content-Language") ||
			y[allowOrigin] != nil && x.Get(allowOrigin) != y.Get(allowOrigin) {
			return sharedByVariants
		}
	}
	return ""
}
