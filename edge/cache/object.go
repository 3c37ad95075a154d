package cache

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Head holds the status, headers and timing of an upstream response.
type Head struct {
	Status int
	// Header has canonical names and excludes hop-by-hop headers.
	Header http.Header
	// Requested is when the request was sent, and Received when the response arrived.
	Requested, Received time.Time
	Style               Style
}

// Asked holds the request properties that affect caching.
type Asked struct {
	// Header holds the request headers for the origin, before the cache modifies them.
	Header http.Header
	// Authorized and Cookies report whether the request has Authorization and Cookie headers.
	Authorized, Cookies bool
	// Credentials is set if the request has any other credential, such as an API key or a signed URL.
	Credentials bool
	// Confined is set if the cache key includes the request's cookies and credentials, so that no
	// other user can receive the response.
	Confined bool
	// Generation is the generation of the configuration handling the request.
	Generation uint64
}

func (a *Asked) personal() bool { return a.Authorized || a.Cookies || a.Credentials }

// needsPublic reports whether the request may only store and use responses that are meant for
// every user.
func (a *Asked) needsPublic() bool { return (a.Cookies || a.Credentials) && !a.Confined }

// Field is a header name and its values.
type Field struct {
	Name   string
	Values []string
}

// Object is a cached or in-flight response. It is shared, so callers must not modify or append to
// its fields.
type Object struct {
	Status int
	// Fields holds the headers, excluding Content-Length, Set-Cookie and Cache-Tag.
	Fields []Field
	// Body is nil while the response is in flight.
	Body []byte
	// Tags holds the values of the Cache-Tag header.
	Tags  []string
	Style Style
	// Origin is the caller's ID for the server that sent the response, or 0. Set it before sharing o.
	Origin uint64

	policy     *Policy
	generation uint64
	received   time.Time
	timing     timing
	requested  time.Time

	revalidate, onError time.Duration // how long it may be served stale
	noCache             bool
	strict              bool // never served stale (RFC 9111 §4.2.4)
	shared              bool // may serve requests with Authorization (RFC 9111 §3.5)
	public              bool // may serve requests with cookies or other credentials
	personal            bool // the request had cookies or credentials
	needsPublic         bool // see Asked.needsPublic
	setCookie           bool // the response had Set-Cookie
	vary                []varied
	etag, lastModified  string
	size                int64
	account             *account // of Body

	purged atomic.Bool  // purged, or superseded by a different Vary list
	failed atomic.Int64 // time of the last failed revalidation, in Unix nanoseconds
	memo   atomic.Pointer[memo]
	passed atomic.Pointer[Policy] // see CheckOrigin
	length []string               // Content-Length
	lines  string                 // see Wire
	hsts   bool

	encodeMu  sync.Mutex // held while adding to encodings
	encodings atomic.Pointer[Encoding]
}

// memo caches the formatted Age and Cache-Status values for the current second.
type memo struct {
	age    int64
	values [2]string // Age and Cache-Status
	lines  string    // both, as HTTP/1.1 field lines
}

// permits reports whether the credentials of a request allow o to be used for it.
func (o *Object) permits(a *Asked) bool {
	return (o.shared || !a.Authorized) && (o.public || !a.needsPublic()) && !(o.timing.implied && a.personal())
}

// Coalescible reports whether o, which was fetched for another request, may also be sent in
// response to a. A response that is never fresh is shared only between anonymous requests.
func (o *Object) Coalescible(a *Asked) bool {
	neverFresh := o.noCache || o.timing.lifetime == 0
	return o.permits(a) && !(neverFresh && (o.personal || a.personal()))
}

// Age returns the current age of o (RFC 9111 §4.2.3).
func (o *Object) Age(now time.Time) time.Duration {
	return o.timing.initialAge + max(0, now.Sub(o.received))
}

// TTL returns the remaining freshness lifetime. It is zero or negative if o is stale or requires
// revalidation.
func (o *Object) TTL(now time.Time) time.Duration {
	if o.noCache {
		return min(0, o.timing.lifetime-o.Age(now))
	}
	return o.timing.lifetime - o.Age(now)
}

// TTLSeconds returns the lifetime minus the age, each truncated to seconds. It is zero or negative
// if o requires revalidation.
func (o *Object) TTLSeconds(now time.Time) int64 {
	left := int64(o.timing.lifetime/time.Second) - int64(o.Age(now)/time.Second)
	if o.noCache {
		return min(0, left)
	}
	return left
}

// WhileRevalidating reports whether o may be served stale during revalidation (RFC 5861 §3).
func (o *Object) WhileRevalidating(now time.Time) bool {
	return !o.strict && -o.TTL(now) < o.revalidate
}

// OnError reports whether o may be served stale when the origin fails with status (RFC 5861 §4).
func (o *Object) OnError(status int, now time.Time) bool {
	return !o.strict && gatewayError(status) && -o.TTL(now) < o.onError && !o.purged.Load()
}

// retryAfter is the delay before retrying a failed revalidation, if the object may be served stale.
const retryAfter = 5 * time.Second

// Failed records a failed revalidation of o.
func (o *Object) Failed(now time.Time) { o.failed.Store(now.UnixNano()) }

// Resting reports whether revalidation failed recently and o may be served stale without retrying.
func (o *Object) Resting(now time.Time) bool {
	at := o.failed.Load()
	return at != 0 && now.Sub(time.Unix(0, at)) < retryAfter && (o.OnError(http.StatusGatewayTimeout, now) || o.WhileRevalidating(now))
}

// Validators returns the If-None-Match and If-Modified-Since values for revalidating o (RFC 9111
// §4.3.1). Either may be empty.
func (o *Object) Validators() (etag, lastModified string) { return o.etag, o.lastModified }

// ContentLength returns the Content-Length header value, or nil while the body is in flight.
func (o *Object) ContentLength() []string { return o.length }

// HitStatus returns the Age and Cache-Status (RFC 9211) values for a cache hit.
func (o *Object) HitStatus(now time.Time) (age, status []string) {
	m := o.memoAt(now)
	return m.values[:1:1], m.values[1:]
}

func (o *Object) memoAt(now time.Time) *memo {
	seconds := int64(o.Age(now) / time.Second)
	m := o.memo.Load()
	if m == nil || m.age != seconds {
		const beforeAge, beforeStatus = "Age: ", "\r\nCache-Status: "
		age, ttl := strconv.FormatInt(seconds, 10), strconv.FormatInt(o.TTLSeconds(now), 10)
		lines := beforeAge + age + beforeStatus + Name + "; hit; ttl=" + ttl + "\r\n"
		status := lines[len(beforeAge)+len(age)+len(beforeStatus) : len(lines)-2]
		m = &memo{age: seconds, values: [2]string{age, status}, lines: lines}
		o.memo.Store(m)
	}
	return m
}

// Name identifies this cache in Cache-Status.
const Name = "guardyn"

const (
	// objectOverhead and fieldOverhead estimate the bookkeeping bytes per stored object and per
	// header. TestNoRaceMemoryIsAccounted checks them against heap usage.
	objectOverhead = 600
	fieldOverhead  = 96
)

// with returns a copy of o with the given body and its account.
func (o *Object) with(body []byte, a *account) *Object {
	n := o.withoutBody()
	n.account = a
	n.setBody(body)
	return n
}

// withoutBody returns a copy of o's headers and freshness information.
func (o *Object) withoutBody() *Object {
	return &Object{
		Status: o.Status, Fields: o.Fields, Tags: o.Tags, Style: o.Style, policy: o.policy, generation: o.generation, received: o.received, timing: o.timing,
		requested: o.requested, revalidate: o.revalidate, onError: o.onError, noCache: o.noCache, strict: o.strict, shared: o.shared,
		public: o.public, personal: o.personal, needsPublic: o.needsPublic,
		setCookie: o.setCookie, vary: o.vary, etag: o.etag, lastModified: o.lastModified, Origin: o.Origin,
	}
}

// setBody completes o by setting its body, length and size.
func (o *Object) setBody(body []byte) {
	o.Body = body
	o.length = []string{strconv.Itoa(len(body))}
	o.serialize()
	o.weigh()
}

// weigh sets o.size to the estimated memory use in bytes.
func (o *Object) weigh() {
	n := int64(objectOverhead + cap(o.Body) + len(o.lines) + o.Style.size())
	for _, f := range o.Fields {
		n += fieldOverhead + int64(len(f.Name))
		for _, v := range f.Values {
			n += 16 + int64(len(v))
		}
	}
	for _, v := range o.vary {
		n += 32 + int64(len(v.name)+len(v.value))
	}
	for _, t := range o.Tags {
		n += 16 + int64(len(t))
	}
	o.size = n
}

// notStored reports whether a header is omitted from cached objects (RFC 9111 §3.1). Hop-by-hop
// headers have already been removed.
func notStored(name string) bool {
	switch name {
	case "Content-Length", "Set-Cookie", "Cache-Tag", "Trailer", "Age":
		return true
	}
	return false
}

// keep copies the storable headers from h, packing all values into one allocation.
func keep(h http.Header) []Field {
	octets, lines, n := 0, 0, 0
	for name, values := range h {
		if notStored(name) || len(values) == 0 {
			continue
		}
		n++
		lines += len(values)
		for _, v := range values {
			octets += len(v)
		}
	}
	var text strings.Builder
	text.Grow(octets)
	fields, values := make([]Field, 0, n), make([]string, 0, lines)
	for name, from := range h {
		if notStored(name) || len(from) == 0 {
			continue
		}
		start := len(values)
		for _, v := range from {
			at := text.Len()
			text.WriteString(v)
			values = append(values, text.String()[at:])
		}
		fields = append(fields, Field{strings.Clone(name), values[start:len(values):len(values)]})
	}
	return fields
}

// Header returns o's headers as a map. The value slices are shared with o.
func (o *Object) Header() http.Header {
	h := make(http.Header, len(o.Fields)+1)
	for _, f := range o.Fields {
		h[f.Name] = f.Values
	}
	return h
}

// CheckOrigin reports whether o has no Origin, or isCurrent accepts it. config is the result of
// [NewPolicy] for the zone, whose address stands for one version of the zone's configuration. After a
// success, further calls with the same config skip isCurrent.
func (o *Object) CheckOrigin(config *Policy, isCurrent func() bool) bool {
	if o.Origin == 0 || o.passed.Load() == config {
		return true
	}
	if !isCurrent() {
		return false
	}
	o.passed.Store(config)
	return true
}
