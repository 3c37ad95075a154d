package web

import (
	"net/http"
	"strconv"
	"time"

	"github.com/guardyn-edge/guardyn/edge/capacity"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// admit counts the request against the node's limits. If one is reached, it responds with 503 and
// returns false. The caller must call releaseSlots in either case.
func (x *exchange) admit() bool {
	s := x.server
	x.occupyConn()
	x.admitted = s.requests.acquire(s.config.MaxRequests)
	if x.admitted && s.conns.slots.FitFiles() {
		return true
	}
	if traffic.IsProbe(s.config.Traffic, x.r.Header) {
		x.admitted = x.admitted || s.requests.acquire(s.config.MaxRequests+reservedRequests)
		if x.admitted {
			return true
		}
	}
	limit := problem.RequestLimit
	if x.admitted {
		limit = problem.OpenFileLimit
	}
	x.busy(problem.Hit{Limit: limit})
	return false
}

// occupyConn keeps the request's connection from being reclaimed.
func (x *exchange) occupyConn() {
	stream, isQUIC := x.w.ResponseWriter.(*http3Writer)
	if isQUIC {
		x.connSlot = stream.conn.slot
	} else if x.w.client != nil {
		if c := clientConnOf(x.w.client.NetConn()); c != nil {
			x.connSlot = c.slot
		}
	}
	if x.connSlot == nil {
		return
	}
	x.wokeConn = x.connSlot.Begin()
	// The client may repeat a request that crossed with the close, so no origin must get it. HTTP/2 tells
	// the client which requests are served.
	if x.connSlot.Reclaimed() && x.r.ProtoMajor != 2 {
		x.clientLeft()
	}
	switch {
	case !x.server.conns.slots.TakeWanted():
	case isQUIC:
		stream.conn.goAway()
	default:
		x.w.closes = true
	}
}

// releaseSlots returns the node-wide slots that a finished exchange still holds.
func (x *exchange) releaseSlots(end time.Time) {
	if x.tunnelSlot {
		x.releaseTunnel()
	}
	if x.connSlot != nil {
		x.connSlot.End(end, x.w.bytes, x.shed)
	}
	if x.admitted {
		x.server.requests.release()
	}
}

// noteRefusal records that a limit of the node refuses the request.
//
// No change can lower such a limit, so one is blamed only if it may have filled it. A change that makes an
// origin hang fills it with the requests for that origin. Their refusals count against the change, but
// those of other sites do not, and neither do any that slow clients cause.
func (x *exchange) noteRefusal(hit problem.Hit, filledBySite bool) {
	x.shed = true
	hit.Relief = problem.Refused
	hit.Record(x.server.config.Problems)
	if !filledBySite {
		traffic.Withhold(&x.visit)
	}
}

// refuseWithoutFiles responds with 503 if err shows that the node has no descriptor left, and reports
// whether it did. The origin or directory that it tried to open is not at fault.
func (x *exchange) refuseWithoutFiles(err error) bool {
	if x.repetition != nil || !capacity.OutOfFiles(err) {
		return false
	}
	x.server.conns.outOfFiles(problem.Refused)
	x.server.counters.shed.Add(1)
	traffic.Withhold(&x.visit)
	x.w.Header().Set("Retry-After", "1")
	x.failBody(http.StatusServiceUnavailable, busyText)
	return true
}

const busyText = "This node is busy."

// busy responds with 503 to a request that a limit of the node refuses.
func (x *exchange) busy(hit problem.Hit) {
	x.noteRefusal(hit, false)
	x.sendBusy()
}

func (x *exchange) sendBusy() {
	x.server.counters.shed.Add(1)
	x.log.refusal = busyText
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

// isVisitor reports whether the request is not one of the node's own.
func (x *exchange) isVisitor() bool { return x.repetition == nil && !x.visit.Probe }

// enter counts the request against the concurrency limits of its zone and workspace. If one is
// exceeded, it responds with 503 and returns false. The caller must call leave in either case.
func (x *exchange) enter() bool {
	if !x.isVisitor() {
		return true // it has one of reservedRequests
	}
	handling := x.zone.Handling.Add(1)
	if x.workspaceRequests = x.zone.Owner().Requests(); x.workspaceRequests != nil {
		x.workspaceRequests.Add(1)
	}
	x.room = x.zoneRoom(handling)
	if x.room.Free <= 0 {
		x.busy(problem.Hit{Limit: x.room.Limit})
		return false
	}
	x.room = x.withinConnections(x.room)
	return true
}

func (x *exchange) leave() {
	if x.isTunnel || !x.isVisitor() {
		return
	}
	x.zone.Handling.Add(-1)
	x.siteClaim.Release()
	if x.releaseBackend(); x.workspaceRequests != nil {
		x.workspaceRequests.Add(-1)
	}
}

// zoneRoom returns how many requests the zone can start, including this one, which handling counts.
func (x *exchange) zoneRoom(handling int64) capacity.Room {
	c := &x.server.config
	perNode, perZone := int64(c.MaxRequests), int64(c.MaxRequestsPerZone)
	free := max(perNode-x.server.requests.len(), 0) // the node has admitted this request
	room := capacity.Room{Limit: problem.ZoneRequestLimit, Free: perZone - handling + 1, Size: perZone}
	if x.workspaceRequests != nil {
		held := x.workspaceRequests.Load()
		if raisedAboveShare(c.MaxRequestsPerZone, c.MaxRequests) {
			room = room.Within(problem.ZoneRequestLimit, perZone-held+1, perZone)
		} else {
			free = fair.Share(held+free) - held
		}
	}
	return room.Within(problem.RequestLimit, free+1, perNode)
}

// withinConnections lowers the room for requests to the connections and descriptors that they would need.
// Slow requests could otherwise occupy all of those while they stay within their share of requests.
func (x *exchange) withinConnections(room capacity.Room) capacity.Room {
	s := x.server
	conns, files := s.conns.slots.Spare()
	if x.wokeConn { // a further stream takes no connection
		room = room.Within(problem.ConnectionLimit, max(conns, 0)+1, int64(s.config.MaxConnections))
	}
	return room.Within(problem.OpenFileLimit, max(files, 0)/2+1, s.files/2)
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
