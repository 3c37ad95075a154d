package web

import (
	"context"
	"net/http"
	"net/netip"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/function"
	"github.com/guardyn-edge/guardyn/edge/http1"
	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/zone"
)

// exchange holds the state of one request. Exchanges are pooled and must not be retained after the
// handler returns.
type exchange struct {
	server *Server
	view   *edge.View
	zone   *edge.Zone // nil until the host is matched to a zone
	w      *recorder
	rec    recorder // storage for w
	r      *http.Request

	peer   netip.Addr    // remote address of the connection
	chain  []netip.Addr  // forwarding chain, nearest hop first
	near   [4]netip.Addr // initial storage for chain
	scheme string        // from the connection or a trusted proxy
	rule   rules.Request // input to rules; its path and query are forwarded

	skipped map[zone.Phase]bool
	pool    string // selected by a route rule
	// function, if not nil, handles the request instead of an origin.
	function *function.Function
	target   *target
	pin      *pin           // nil unless the client uses connection-bound authentication
	balanced string         // the host whose load balancer applies; empty if a rule chose the pool
	to       target         // storage for a pool target
	tried    []*pool.Origin // origins that could not be connected to
	sticky   string         // Set-Cookie value for session affinity
	result   pool.Result    // outcome of the origin request
	sent     time.Time      // start of the origin attempt
	asked    time.Time      // when the request headers were sent
	body     *requestBody   // nil without a body
	pump     *pump          // streams the body to the origin, or nil
	// stopBody, if not nil, stops the goroutine reading the body and waits for it.
	stopBody func()
	// stopWatch unregisters the context cancellation callback. It is nil if Conn.OnLeave is used
	// instead.
	stopWatch func() bool
	early     bool // the origin responded before the request body ended
	// connection holds the response's Connection header.
	connection []string

	trace  *requestTrace // nil for a request that is not traced
	meters *meters       // metrics shard, retained when the exchange is reused

	cache caching

	// Access log data.
	logged    []string // matched log rules and the rule that ended the request
	originErr error
	ended     bool // the handler returned without panicking
}

// exchange returns a pooled exchange for r. conn is nil for HTTP/2 and background fetches.
func (s *Server) exchange(w http.ResponseWriter, r *http.Request, conn *http1.Conn) *exchange {
	x, ok := s.exchanges.Get().(*exchange)
	if !ok {
		x = &exchange{meters: s.meters.next()}
	}
	x.server, x.r, x.rec = s, r, recorder{ResponseWriter: w, conn: conn}
	x.w, x.chain = &x.rec, x.near[:0]
	return x
}

func (s *Server) recycle(x *exchange) {
	*x = exchange{meters: x.meters}
	s.exchanges.Put(x)
}

// watch arranges to close c if the response is no longer needed. unwatch cancels it.
func (x *exchange) watch(c *originConn) {
	if f := x.cache.flight; f != nil {
		f.Cancels(c.release)
		if x.cache.background {
			x.stopWatch = context.AfterFunc(x.r.Context(), c.release)
		}
		return
	}
	conn := x.w.conn
	if conn == nil {
		x.stopWatch = context.AfterFunc(x.r.Context(), c.release)
		return
	}
	conn.OnLeave(&c.release)
}

// unwatch cancels watch and reports whether the response is still needed. If not, the origin
// connection is closed or about to be.
func (x *exchange) unwatch() bool {
	if f := x.cache.flight; f != nil {
		f.Cancels(nil)
		return (x.stopWatch == nil || x.stopWatch()) && !f.Cancelled()
	}
	if x.stopWatch != nil {
		return x.stopWatch()
	}
	x.w.conn.OnLeave(nil)
	return !x.w.conn.Gone()
}

// left reports whether the client has disconnected and no other request needs the response.
func (x *exchange) left() bool {
	if f := x.cache.flight; f != nil {
		return f.Cancelled() || x.server.life.Err() != nil
	}
	if conn := x.w.conn; conn != nil {
		return conn.Gone()
	}
	return x.r.Context().Err() != nil
}
