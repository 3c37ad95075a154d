package web

import (
	"net/http"
	"strconv"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

// withinRate enforces the zone's per-node request_rate ceiling. If it is exceeded, withinRate
// responds with 503 and returns false.
func (x *exchange) withinRate(now time.Time) bool {
	wait := x.zone.Requests.Take(x.zone.Rate, now)
	if wait == 0 {
		return true
	}
	x.w.Header().Set("Retry-After", retryAfter(wait))
	x.fail(http.StatusServiceUnavailable, "This site gets more requests than its plan allows.")
	return false
}

// ratelimit counts the request against each matching rule, stopping at the first that rejects it.
func (x *exchange) ratelimit(name zone.Phase) bool {
	for rule := range x.zone.Rules.Matching(name, &x.rule) {
		if x.common(rule) {
			return false
		}
		if rule.Action != zone.ActionRateLimit {
			continue
		}
		wait := rule.Take(x.server.limits, &x.rule, x.server.config.Now())
		if wait == 0 {
			continue
		}
		x.note(rule)
		x.w.Header().Set("Retry-After", retryAfter(wait))
		x.refuse(rule, "There are too many requests.")
		return true
	}
	return false
}

// retryAfter formats wait as a Retry-After value, rounded up to whole seconds (RFC 9110 §10.2.3).
func retryAfter(wait time.Duration) string {
	return strconv.FormatInt(int64((wait+time.Second-1)/time.Second), 10)
}
