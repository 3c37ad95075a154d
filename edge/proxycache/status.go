package proxycache

import (
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/guardyn-edge/guardyn/edge/cache"
)

// Values of the Cache-Status fwd parameter (RFC 9211 §2.2).
const (
	forwardedBypass   = "bypass"    // excluded by a rule, or an uncacheable request
	forwardedMethod   = "method"    // the method is not cacheable
	forwardedURIMiss  = "uri-miss"  // no object has this key
	forwardedVaryMiss = "vary-miss" // no object matches the Vary headers
	forwardedStale    = "stale"
	forwardedRequest  = "request" // the object may not be served to a request with credentials
)

// cacheStatus holds the Cache-Status parameters for a response that is not a hit (RFC 9211 §2).
type cacheStatus struct {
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

// withTTL returns t with its ttl parameter set.
func (t cacheStatus) withTTL(seconds int64) cacheStatus {
	t.ttl, t.hasTTL = seconds, true
	return t
}

func (t *cacheStatus) String() string {
	var b strings.Builder
	b.Grow(48)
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

// statusTable remembers the formatted entries that contain no numbers. There are few of them, and
// every uncacheable response has one.
type statusTable [64]atomic.Pointer[formattedStatus]

type formattedStatus struct {
	status cacheStatus
	entry  []string
}

func (table *statusTable) format(t *cacheStatus) []string {
	for i := 0; i < len(table) && !t.hasTTL && t.status == 0; i++ {
		f := table[i].Load()
		if f == nil {
			f = &formattedStatus{*t, []string{t.String()}}
			table[i].Store(f)
		}
		if f.status == *t {
			return f.entry
		}
	}
	return []string{t.String()}
}

// setStatus records the cache result for the access log and Cache-Status.
func (tx *Transaction) setStatus(outcome string, t cacheStatus) {
	if t.forwarded != "" && !t.collapsed {
		t.notUsed = tx.waited
	}
	tx.outcome, tx.status = outcome, t
	tx.Writer.SetCacheStatus(tx.Config.statuses.format(&t))
}

// setForwardStatus adds fwd-status if the origin's status differs from the one sent to the client
// (RFC 9211 §2.3).
func (tx *Transaction) setForwardStatus(status, client int) {
	if tx.wholeRange {
		status = http.StatusPartialContent
	}
	t := &tx.status
	if t.forwarded == "" || t.status != 0 || status == client {
		return
	}
	t.status = status
	tx.Writer.SetCacheStatus([]string{t.String()})
}
