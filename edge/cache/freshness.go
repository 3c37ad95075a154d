package cache

import (
	"net/http"
	"strings"
	"time"
)

const (
	// The heuristic freshness lifetime is the time since Last-Modified divided by heuristicShare,
	// capped at maxHeuristic (RFC 9111 §4.2.2).
	heuristicShare = 10
	maxHeuristic   = 24 * time.Hour
)

// byHeuristic reports whether status is heuristically cacheable (RFC 9110 §15.1).
func byHeuristic(status int) bool {
	switch status {
	case 200, 203, 204, 300, 301, 308, 404, 405, 410, 414, 501:
		return true
	}
	return false
}

// succeeded reports whether a policy's TTL applies to status. Only status_ttl gives an error
// response a lifetime.
func succeeded(status int) bool {
	switch status {
	case 200, 203, 204, 300, 301, 308:
		return true
	}
	return false
}

// understood reports whether this cache implements the caching requirements for status (RFC 9111
// §5.2.2.3).
func understood(status int) bool {
	switch status {
	case 302, 303, 307, 400, 403, 500, 502, 503, 504:
		return true
	}
	return byHeuristic(status)
}

// gatewayError reports whether stale-if-error applies to status (RFC 5861 §4).
func gatewayError(status int) bool {
	return status == 500 || status == 502 || status == 503 || status == 504
}

// httpDate parses an HTTP-date header (RFC 9110 §5.6.7). ok is false if it is missing or invalid.
func httpDate(values []string) (t time.Time, ok bool) {
	if len(values) == 0 {
		return time.Time{}, false
	}
	t, err := http.ParseTime(values[0])
	return t, err == nil
}

// expiryDate parses Expires. Unlike httpDate, it rejects extra spaces, short or fractional numbers
// and zones other than GMT, and it ignores case (RFC 9111 §4.2).
func expiryDate(value string) (time.Time, bool) {
	if len(value) < len(time.ANSIC) {
		return time.Time{}, false // usually "0" or "-1"
	}
	value = strings.ToUpper(value)
	_, afterWeekday, _ := strings.Cut(value, " ")
	for _, layout := range [...]string{http.TimeFormat, "Monday, 02-Jan-06 15:04:05 GMT", time.ANSIC, "Mon Jan 02 15:04:05 2006"} {
		if t, err := time.Parse(layout, value); err == nil {
			if _, exact, _ := strings.Cut(t.Format(layout), " "); strings.EqualFold(exact, afterWeekday) {
				return t, true
			}
		}
	}
	return time.Time{}, false
}

// timing holds the inputs to the freshness calculation.
type timing struct {
	date         time.Time     // Date header, or the time of receipt
	lastModified time.Time     // zero if absent
	initialAge   time.Duration // RFC 9111 §4.2.3: corrected_initial_age
	lifetime     time.Duration // RFC 9111 §4.2.1
	explicit     bool          // lifetime was set by the origin or policy
	implied      bool          // only the zone defaults allow reuse, not the origin or a rule
}

// offersLifetime reports whether the policy or the response has any source of a freshness lifetime.
func (p *Policy) offersLifetime(h *Head, d *directives) bool {
	return p.TTL > 0 || p.DefaultTTL > 0 || p.HeuristicFreshness || p.defaultTTL(h.Status) > 0 ||
		d.sharedMaxAge.set || d.maxAge.set || len(h.Header["Expires"]) > 0
}

// times computes the age and lifetime of a response. If statedOnly is set, the lifetime must come
// from the origin or a rule.
func (p *Policy) times(h *Head, d *directives, targeted, statedOnly bool) (t timing) {
	var ok bool
	if t.date, ok = httpDate(h.Header["Date"]); !ok {
		t.date = h.Received
	}
	t.lastModified, _ = httpDate(h.Header["Last-Modified"])
	apparent := max(0, h.Received.Sub(t.date))
	corrected := ageOf(h.Header["Age"]) + max(0, h.Received.Sub(h.Requested))
	t.initialAge = max(apparent, corrected)

	expires, hasExpires := h.Header["Expires"], false
	if !targeted {
		hasExpires = len(expires) > 0
	}
	t.explicit = true
	switch {
	case p.TTL > 0 && succeeded(h.Status):
		t.lifetime = p.TTL
		// A rule's TTL starts now, regardless of the response's Age.
		t.initialAge = max(0, h.Received.Sub(h.Requested))
	case d.sharedMaxAge.set:
		t.lifetime = d.sharedMaxAge.value
	case d.maxAge.set:
		t.lifetime = d.maxAge.value
	case hasExpires:
		// An invalid date means already expired (RFC 9111 §5.3).
		if at, ok := expiryDate(expires[0]); ok && len(expires) == 1 {
			t.lifetime = max(0, at.Sub(t.date))
		}
	case p.defaultTTL(h.Status) > 0 && !statedOnly && !d.noCache:
		t.lifetime, t.implied = p.defaultTTL(h.Status), true
	default:
		t.explicit = false
		if p.HeuristicFreshness && !statedOnly && !t.lastModified.IsZero() && (byHeuristic(h.Status) || d.public) {
			t.lifetime = min(max(0, t.date.Sub(t.lastModified))/heuristicShare, maxHeuristic)
			t.implied = !d.noCache
		}
	}
	if p.MaxTTL > 0 {
		t.lifetime = min(t.lifetime, p.MaxTTL)
	}
	t.lifetime = t.lifetime.Truncate(time.Second)
	return t
}

// ageOf parses the first Age value, returning 0 if it is invalid (RFC 9111 §5.1).
func ageOf(values []string) time.Duration {
	if len(values) == 0 {
		return 0
	}
	first, _, _ := strings.Cut(values[0], ",")
	return parseSeconds(strings.Trim(first, " \t"))
}

// isEventStream reports whether a response is a live stream, which a replay would misrepresent.
func isEventStream(h http.Header) bool {
	media, _, _ := strings.Cut(first(h["Content-Type"]), ";")
	media = strings.TrimSpace(media)
	return strings.EqualFold(media, "text/event-stream") ||
		strings.EqualFold(media, "multipart/x-mixed-replace")
}
