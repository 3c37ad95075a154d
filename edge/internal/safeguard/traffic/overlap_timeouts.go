package traffic

import (
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/config/zonediff"
)

// The newest change that handles a request differently is normally blamed for it. A change of timeouts
// handles every request of its site or pool differently, but can only cut one short.
//
// Suppose that v4 moves a pool to a new origin, and v5 sets its connect timeout. A 500 from the origin
// counts against v4, and a 504 from the node against v5. Without v4, both count against v5.

// editsOnlyTimeouts reports whether c, which must have both zones, leaves everything else as it is.
func (c Change) editsOnlyTimeouts() bool {
	return !slices.ContainsFunc(zonediff.Between(c.Before.Config, c.After.Config), func(e zonediff.Edit) bool {
		isTimeout := e.Row != nil && (slices.Contains(e.Path, "timeouts") || e.Row.Key == "origin_timeout")
		return !isTimeout
	})
}

// deferToEarlier sets aside the changes of timeouts that precede claimant in v.watched. Until the
// request ends, its delay counts against claimant.
func (v *Visit) deferToEarlier(claimant *watchedRequest) {
	for _, w := range v.watched[:slices.Index(v.watched, claimant)] {
		if w.changed && w.zone.handling().onlyTimeouts {
			w.update(func() { w.ignored, w.deferred = true, true })
		}
	}
}

// settleTimeouts decides which changes count a request that has ended. A prompt success counts for all.
func (v *Visit) settleTimeouts(status int) {
	if len(v.watched) < 2 {
		return
	}
	responded, failed := v.waited != 0, status >= http.StatusBadRequest
	if responded && (failed || stepsReached(v.waited) > 1) {
		return // the origin's own doing
	}
	claimed := false
	for _, w := range v.watched {
		if w.deferred || claimed {
			w.update(func() { w.ignored = claimed })
			claimed = claimed || (failed && !w.zone.released.Load())
		}
	}
}
