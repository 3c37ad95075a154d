package certstate

import (
	"slices"
	"time"
)

// Verdict is the result of checking whether a name reaches a node. It is only the control plane's
// view, which can differ from the CA's. It therefore decides when to retry, but never whether.
type Verdict string

// The verdicts. The zero value means that the name has not been checked.
const (
	Reached   Verdict = "reached"
	Elsewhere Verdict = "elsewhere" // another server responds
	Unknown   Verdict = "unknown"
)

// settleTime is how long a name's targets must have been constant for a change to suggest a switch.
// Some providers change them all the time.
const settleTime = 10 * time.Minute

// Reach is where a failing name leads.
type Reach struct {
	Verdict Verdict `json:"verdict"`
	// Detail explains any verdict but Reached. Tenants can read it.
	Detail string `json:"detail,omitempty"`
	// Targets are the sorted addresses, or the name servers for dns-01. They may be private.
	Targets []string  `json:"targets,omitempty"`
	MovedAt time.Time `json:"moved_at,omitzero"` // when Targets last changed
}

// NeedsCheck reports whether h waits after a failure that a change in DNS or routing could fix.
func (h *Host) NeedsCheck() bool {
	r := &h.Retry
	return r.Rejected > 0 && h.Order.URL == "" && r.Code != CodeRateLimited && r.Code != "caa" && r.Code != "rejectedIdentifier"
}

// Observe records a check. It ends the back-off if the name has begun to reach a node, or has moved
// to where the control plane cannot follow. It reports whether h should be stored.
func (h *Host) Observe(seen Reach, now time.Time) (save bool) {
	was := h.Reach
	moved := was.Verdict != "" && len(seen.Targets) > 0 && !slices.Equal(seen.Targets, was.Targets)
	if seen.Verdict == Unknown && !moved && len(was.Targets) > 0 {
		return false // a lost response must not make the next one look like a switch
	}
	switched := moved && now.Sub(was.MovedAt) > settleTime
	if seen.MovedAt = was.MovedAt; moved {
		seen.MovedAt = now
	}
	h.Reach = seen
	switch r := &h.Retry; {
	case was.Verdict == "" && r.Rejected == 1:
		// The CA has just seen the same state, and the first retry is near.
	case seen.Verdict == Reached && was.Verdict != Reached:
		r.Rejected, r.Prompted, r.At = 0, true, time.Time{}
	case switched && (seen.Verdict != Elsewhere || len(h.RecentRejections(now)) <= maxElsewhereRejections):
		r.Prompted, r.At = true, time.Time{}
	}
	return switched || seen.Verdict != was.Verdict
}
