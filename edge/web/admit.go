package web

import (
	"net/http"
	"strconv"
	"time"
)

// busy responds with 503 when the node or zone has reached its request or tunnel limit.
func (x *exchange) busy() {
	x.server.counters.shed.Add(1)
	x.log.refusal = "This node is busy."
	x.identifyRefusal()
	h := x.w.Header()
	h.Set("Retry-After", "1")
	if x.failGRPC(http.StatusServiceUnavailable) {
		return
	}
	if x.r.ProtoMajor > 1 {
		// Omit the body. Otherwise a client could block the write through flow control without
		// counting against the limit.
		h.Set("Cache-Control", "no-store")
		x.w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	x.fail(http.StatusServiceUnavailable, x.log.refusal)
}

// enter counts the request against its zone's concurrency limit. If the limit is exceeded, it
// responds with 503 and returns false. The caller must call leave in either case.
func (x *exchange) enter() bool {
	if x.zone.Handling.Add(1) <= int64(x.server.config.MaxRequestsPerZone) || x.repetition != nil {
		return true
	}
	x.busy()
	return false
}

func (x *exchange) leave() {
	if !x.upgraded {
		x.zone.Handling.Add(-1)
	}
}

// withinRate enforces the zone's per-node request_rate ceiling. If it is exceeded, withinRate
// responds with 503 and returns false.
func (x *exchange) withinRate(now time.Time) bool {
	wait := x.zone.Requests.Take(x.zone.Rate, now)
	if wait == 0 {
		return true
	}
	x.event.overRate = true
	x.w.Header().Set("Retry-After", retryAfter(wait))
	x.fail(http.StatusServiceUnavailable, "This site has exceeded the request rate limit of its plan.")
	return false
}

// retryAfter formats wait as a Retry-After value, rounded up to whole seconds (RFC 9110 §10.2.3).
func retryAfter(wait time.Duration) string {
	return strconv.FormatInt(int64((wait+time.Second-1)/time.Second), 10)
}
