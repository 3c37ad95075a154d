package web

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/cache"
)

// Values of the Cache-Status fwd parameter (RFC 9211 §2.2).
const (
	forwardedBypass   = "bypass"    // excluded by a rule, or an uncacheable request
	forwardedMethod   = "method"    // the method is not cacheable
	forwardedURIMiss  = "uri-miss"  // no object has this key
	forwardedVaryMiss = "vary-miss" // no object matches the Vary headers
	forwardedStale    = "stale"
	forwardedRequest  = "request" // what there is may not be served to a request with credentials
)

// told holds the Cache-Status parameters for a response that is not a hit (RFC 9211 §2).
type told struct {
	forwarded string // empty if the request was not forwarded
	// status is the origin's status if it differs from the one sent to the client, or 0.
	status int
	// collapsed means that another request's response was reused. notUsed means that the request
	// waited for one but could not use it.
	collapsed, notUsed bool
	stored             bool
	detail             string
	hasTTL             bool
	ttl                int64 // seconds
}

// fresh returns t with its ttl parameter set.
func (t told) fresh(seconds int64) told {
	t.ttl, t.hasTTL = seconds, true
	return t
}

func (t *told) String() string {
	var b strings.Builder
	b.WriteString(cache.Name)
	if t.forwarded != "" {
		b.WriteString("; fwd=" + t.forwarded)
	}
	if t.status != 0 {
		b.WriteString("; fwd-status=" + strconv.Itoa(t.status))
	}
	switch {
	case t.collapsed:
		b.WriteString("; collapsed")
	case t.notUsed:
		b.WriteString("; collapsed=?0")
	}
	if t.stored {
		b.WriteString("; stored")
	}
	if t.hasTTL {
		b.WriteString("; ttl=" + strconv.FormatInt(t.ttl, 10))
	}
	if t.detail != "" {
		b.WriteString("; detail=" + t.detail)
	}
	return b.String()
}

// tell records the cache result for the access log and Cache-Status.
func (x *exchange) tell(outcome string, t told) {
	c := &x.cache
	if t.forwarded != "" && !t.collapsed {
		t.notUsed = c.waited
	}
	c.outcome, c.told = outcome, t
	x.w.cacheStatus = []string{t.String()}
}

// tellOrigins adds fwd-status if the origin's status differs from the one sent to the client (RFC
// 9211 §2.3).
func (x *exchange) tellOrigins(status, client int) {
	t := &x.cache.told
	if t.forwarded == "" || t.status != 0 || status == client {
		return
	}
	t.status = status
	x.w.cacheStatus = []string{t.String()}
}

// tellMethod reports fwd=method for methods other than GET and HEAD.
func (x *exchange) tellMethod() {
	if m := x.r.Method; m != http.MethodGet && m != http.MethodHead {
		x.w.cacheStatus = []string{cache.Name + "; fwd=" + forwardedMethod}
	}
}
