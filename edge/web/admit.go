package web

import (
	"net/http"
	"strconv"
	"time"

	"github.com/guardyn-edge/guardyn/internal/protocol/fair"
)

// busy responds with 503 when the node or zone has reached its request or tunnel limit.
func (x *exchange) busy() {
	x.server.counters.shed.Add(1)
	x.log.refusal = "This node is busy."
	x.identifyRefusal()
	if x.r.ProtoMajor == 2 {
		x.r.Body.Close() // the request counts against no limit, so it must not hold a window's data
	}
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

// enter counts the request against the concurrency limits of its zone and workspace. If one is
// exceeded, it responds with 503 and returns false. The caller must call leave in either case.
func (x *exchange) enter() bool {
	handling := x.zone.Handling.Add(1)
	if x.repetition != nil {
		return true
	}
	if x.workspaceRequests = x.zone.Owner().Requests(); x.workspaceRequests != nil {
		x.workspaceRequests.Add(1)
	}
	if handling <= int64(x.server.config.MaxRequestsPerZone) && x.workspaceHeadroom() >= 0 {
		return true
	}
	x.busy()
	return false
}

func (x *exchange) leave() {
	if x.upgraded {
		return
	}
	x.zone.Handling.Add(-1)
	if x.releaseBackend(); x.workspaceRequests != nil {
		x.workspaceRequests.Add(-1)
	}
}

// headroom returns how many more requests the zone can start.
func (x *exchange) headroom() int64 {
	return min(int64(x.server.config.MaxRequestsPerZone)-x.zone.Handling.Load(), x.workspaceHeadroom())
}

// workspaceHeadroom returns how many more requests the zone's workspace can start.
func (x *exchange) workspaceHeadroom() int64 {
	c := &x.server.config
	free := int64(c.MaxRequests - len(x.server.requests))
	if x.workspaceRequests == nil {
		return free
	}
	held := x.workspaceRequests.Load()
	if raisedAboveShare(c.MaxRequestsPerZone, c.MaxRequests) {
		return min(free, int64(c.MaxRequestsPerZone)-held)
	}
	return fair.Share(held+free) - held
}

// raisedAboveShare reports whether the operator lets one zone have more than a workspace's share of
// a limit. The zone's limit then applies to its whole workspace instead.
func raisedAboveShare(perZone, limit int) bool { return int64(perZone) > fair.Share(int64(limit)) }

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
