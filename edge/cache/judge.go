package cache

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// maxTags limits the cache tags per response. A response with more tags, or a tag longer than
	// zone.MaxCacheTag, is not stored. Dropping tags instead would let it survive a purge.
	maxTags = 128
	// maxFields limits the size of an object's headers in bytes.
	maxFields = 64 << 10
)

// Reasons for not storing a response, as reported in Cache-Status.
const (
	reasonStatus        = "status"
	reasonPartial       = "partial"
	reasonNoStore       = "no-store"
	reasonPrivate       = "private"
	reasonAuthorization = "authorization"
	reasonCredentials   = "credentials"
	reasonSetCookie     = "set-cookie"
	reasonVary          = "vary"
	reasonTags          = "cache-tag"
	reasonStale         = "stale"
	reasonTrailer       = "trailer"
	reasonFields        = "fields"
	// ReasonOvertaken means that a purge, unsafe request, configuration change or newer response
	// superseded the response in flight. ReasonRoom means that it was rejected in favour of more
	// frequently used objects.
	ReasonOvertaken = "overtaken"
	ReasonRoom      = "room"
	// ReasonSize means that the response exceeds the object size limit. ReasonMemory means that the
	// memory for in-flight responses is exhausted, or that readers hold the rest.
	ReasonSize   = "size"
	ReasonMemory = "memory"
)

// Judge determines whether a response is cacheable (RFC 9111 §3) and computes its lifetime. It
// returns an object without a body, or nil and the reason the response is uncacheable.
func (p *Policy) Judge(a *Asked, h *Head) (*Object, string) {
	d, targeted := responseDirectives(h.Header)
	switch {
	case h.Status == http.StatusPartialContent || len(h.Header["Content-Range"]) > 0:
		return nil, reasonPartial
	case h.Status < 200 || h.Status > 599 || h.Status == http.StatusNotModified || h.Status == http.StatusUpgradeRequired || d.mustUnderstand && !understood(h.Status):
		return nil, reasonStatus
	case d.malformed || d.noStore && !d.mustUnderstand:
		return nil, reasonNoStore
	case d.private:
		return nil, reasonPrivate
	case len(h.Header["Trailer"]) > 0:
		return nil, reasonTrailer
	}
	shared, setCookie := d.public || d.sharedMaxAge.set || d.mustRevalidate, len(h.Header["Set-Cookie"]) > 0
	if a.Authorized && !shared {
		return nil, reasonAuthorization
	}
	if setCookie && !p.StoreSetCookie {
		return nil, reasonSetCookie
	}
	// Most dynamic responses end here, before any allocation or date parsing.
	if byHeuristic(h.Status) && !d.noCache && !p.offersLifetime(h, &d) {
		return nil, reasonStale
	}
	// This draft stays on the stack. Only a cacheable response is copied to the heap.
	o := &Object{
		Status: h.Status, policy: p, generation: a.Generation, received: h.Received, requested: h.Requested, noCache: d.noCache,
		shared: shared, personal: a.personal(), needsPublic: a.needsPublic(), setCookie: setCookie,
		public: d.public || d.sharedMaxAge.set || p.TTL > 0 && succeeded(h.Status),
		strict: d.noCache || d.mustRevalidate || d.proxyRevalidate,
	}
	statedOnly := o.personal || isEventStream(h.Header)
	o.timing = p.times(h, &d, targeted, statedOnly)
	o.revalidate = window(d.staleWhileRevalidate, p.StaleWhileRevalidate, p.RuleStaleWhileRevalidate)
	o.onError = window(d.staleIfError, p.StaleIfError, p.RuleStaleIfError)
	if o.timing.lifetime == 0 && !o.strict {
		o.limitDefaultWindows(&d, statedOnly)
	}
	o.etag, o.lastModified = first(h.Header["Etag"]), first(h.Header["Last-Modified"])
	if !o.timing.explicit && !byHeuristic(h.Status) && !d.public {
		return nil, reasonStatus
	}
	// A response that arrives stale is useful only if it can be revalidated or served stale. An event
	// stream cannot be revalidated: later clients would join the first client's stream.
	validated := h.Status == http.StatusOK && !isEventStream(h.Header) && (o.etag != "" || o.lastModified != "")
	lasting := !o.strict && max(o.revalidate, o.onError) > 0 && o.timing.explicit
	if o.TTL(h.Received) <= 0 && !lasting && !(validated && (o.timing.explicit || d.noCache)) {
		hasDefault := p.DefaultTTL > 0 || p.HeuristicFreshness || p.defaultTTL(h.Status) > 0
		if o.personal && !o.timing.explicit && hasDefault {
			return nil, reasonCredentials
		}
		return nil, reasonStale
	}
	// Applications send max-age and must-revalidate with pages that are meant for one user's browser.
	if o.needsPublic && !o.public {
		return nil, reasonCredentials
	}
	return o.withoutBody().adoptHeaders(a, h)
}

// adoptHeaders copies a response's headers to o and returns o, or the reason they cannot be stored.
func (o *Object) adoptHeaders(a *Asked, h *Head) (*Object, string) {
	names, ok := selectedBy(h.Header)
	if !ok {
		return nil, reasonVary
	}
	if o.Tags, ok = tagsOf(h.Header["Cache-Tag"]); !ok {
		return nil, reasonTags
	}
	o.Fields = keep(h.Header)
	o.Style = h.Style.clone(h.Status)
	if len(h.Header["Date"]) == 0 {
		o.Fields = append(o.Fields, Field{"Date", []string{h.Received.UTC().Format(http.TimeFormat)}})
	}
	if o.etag != "" {
		o.etag = strings.Clone(o.etag)
	}
	o.lastModified = strings.Clone(o.lastModified)
	o.vary = valuesOf(names, a.Header)
	if o.weigh(); o.size > maxFields {
		return nil, reasonFields
	}
	return o, ""
}

// Withheld reports whether a response's Connection header lists a header that [Policy.Judge] reads.
// Such a header has been stripped as hop-by-hop, so the response cannot be stored safely.
func Withheld(connection []string) bool {
	for _, v := range connection {
		for part := range strings.SplitSeq(v, ",") {
			switch http.CanonicalHeaderKey(strings.Trim(part, " \t")) {
			case "Age", "Cache-Control", "Cache-Tag", "Cdn-Cache-Control", "Content-Encoding", "Content-Length", "Content-Range", "Content-Type",
				"Date", "Etag", "Expires", "Last-Modified", "Pragma", "Set-Cookie", "Trailer", "Vary":
				return true
			}
		}
	}
	return false
}

// window returns how long a response may be served stale. A rule takes precedence over the
// response's directive, which takes precedence over the zone default.
func window(own seconds, policy time.Duration, rule bool) time.Duration {
	if own.set && !rule {
		return own.value
	}
	return policy
}

// limitDefaultWindows treats the zone's stale windows like DefaultTTL for a response that is never
// fresh, because they alone would let it be served without validation.
func (o *Object) limitDefaultWindows(d *directives, statedOnly bool) {
	limit := func(window *time.Duration, stated bool) {
		switch {
		case stated || *window == 0:
		case statedOnly:
			*window = 0
		default:
			o.timing.implied = true
		}
	}
	limit(&o.revalidate, d.staleWhileRevalidate.set || o.policy.RuleStaleWhileRevalidate)
	limit(&o.onError, d.staleIfError.set || o.policy.RuleStaleIfError)
}

func first(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return values[0]
}

// tagsOf parses Cache-Tag into a sorted list without duplicates.
func tagsOf(values []string) (tags []string, ok bool) {
	for _, v := range values {
		for part := range strings.SplitSeq(v, ",") {
			tag := strings.Trim(part, " \t")
			if tag == "" {
				continue
			}
			if _, err := zone.ParseCacheTag(tag); err != nil || len(tags) == maxTags {
				return nil, false
			}
			tags = append(tags, strings.Clone(tag))
		}
	}
	slices.Sort(tags)
	return slices.Compact(tags), true
}

// Under re-evaluates o for another policy and generation. It returns a new object, or nil and the
// reason that p does not allow storing it.
func (o *Object) Under(p *Policy, generation uint64) (*Object, string) {
	h := &Head{Status: o.Status, Header: o.Header(), Style: o.Style, Requested: o.requested, Received: o.received}
	if len(o.Tags) > 0 {
		h.Header["Cache-Tag"] = []string{strings.Join(o.Tags, ",")}
	}
	if o.setCookie {
		h.Header["Set-Cookie"] = []string{""}
	}
	asked := &Asked{Header: make(http.Header, len(o.vary)), Credentials: o.personal, Confined: !o.needsPublic, Generation: generation}
	n, why := p.Judge(asked, h)
	if n == nil {
		return nil, why
	}
	n.timing.initialAge = max(n.timing.initialAge, o.timing.initialAge)
	n.vary, n.account, n.Origin = o.vary, o.account, o.Origin
	n.setBody(o.Body)
	return n, ""
}

// refreshes reports whether the validator in a 304 response, if any, matches o (RFC 9111 §4.3.4).
func (o *Object) refreshes(h http.Header) bool {
	if etag := first(h["Etag"]); etag != "" {
		return o.etag != "" && weakly(etag) == weakly(o.etag) && (isWeak(etag) || !isWeak(o.etag))
	}
	if at, ok := httpDate(h["Last-Modified"]); ok && !o.timing.lastModified.IsZero() {
		return at.Equal(o.timing.lastModified)
	}
	return true
}

// Refreshed returns a copy of o updated with the headers of a 304 response and evaluated under p
// (RFC 9111 §4.3.4). ok is false if the 304 does not match o. If why is not empty, the result may
// be served once but not stored.
func (o *Object) Refreshed(p *Policy, a *Asked, h *Head) (n *Object, why string, ok bool) {
	if !o.refreshes(h.Header) {
		return nil, "", false
	}
	merged := o.Header()
	for name, values := range h.Header {
		switch name {
		// The body is unchanged, so preserve the headers that describe it (RFC 9111 §3.2).
		case "Content-Length", "Content-Encoding", "Content-Range", "Content-Type":
		case "Set-Cookie":
		default:
			merged[name] = values
		}
	}
	if len(h.Header["Date"]) == 0 {
		delete(merged, "Date")
	}
	if len(h.Header["Cache-Tag"]) == 0 && len(o.Tags) > 0 {
		merged["Cache-Tag"] = []string{strings.Join(o.Tags, ",")}
	}
	if n, why = p.Judge(a, &Head{Status: o.Status, Header: merged, Style: o.Style, Requested: h.Requested, Received: h.Received}); n == nil {
		// The response is now uncacheable, but the current request still needs it.
		n = &Object{Status: o.Status, Fields: keep(merged), Style: o.Style, policy: p, received: h.Received, etag: o.etag, lastModified: o.lastModified}
		n.personal, n.noCache = a.personal(), true // never fresh, whatever a rule's TTL
		n.timing = p.times(&Head{Status: o.Status, Header: merged, Requested: h.Requested, Received: h.Received}, new(directives), true, true)
	}
	n.setCookie, n.account = n.setCookie || o.setCookie, o.account
	n.setBody(o.Body)
	n.Origin = o.Origin
	n.encodings.Store(o.encodings.Load())
	return n, why, true
}
