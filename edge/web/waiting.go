package web

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/edge/http1"
)

// attendAfter is how long to wait for the origin before watching for client disconnection.
const attendAfter = 50 * time.Millisecond

// context returns a context for a blocking operation, cancelled when the response is no longer
// needed. Call release afterwards. The request's own context detects disconnection only for HTTP/2.
func (x *exchange) context() (ctx context.Context, release func()) {
	conn := x.w.conn
	if f := x.cache.flight; f != nil {
		if conn != nil {
			conn.Attend()
		}
		return f.Context(x.server.life), func() {}
	}
	if conn == nil {
		return x.r.Context(), func() {}
	}
	ctx, release = leaving(x.r.Context(), conn)
	conn.Attend()
	return ctx, release
}

// leaving returns a context that is cancelled when the client disconnects or release is called.
func leaving(ctx context.Context, conn *http1.Conn) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancel(ctx)
	leave := func() { cancel() }
	conn.OnLeave(&leave)
	return ctx, func() {
		conn.OnLeave(nil)
		cancel()
	}
}
