package web

import (
	"context"

	"github.com/guardyn-edge/guardyn/edge/proxycache"
)

// canceller detects that a response is no longer needed. That is usually when the client
// disconnects, but a cache fill continues while any request waits for it. It implements
// originclient.Canceller.
type canceller struct {
	conn    client // if nil, the request's context detects disconnection
	request context.Context
	server  context.Context
	cache   *proxycache.Transaction
	// stopWatch unregisters the context callback. It is nil if Conn.OnLeave is used instead.
	stopWatch func() bool
}

// Slow starts watching an HTTP/1.1 client for disconnection.
func (c *canceller) Slow() {
	if c.conn != nil {
		c.conn.Attend()
	}
}

// watch arranges to run *cancel if the response is no longer needed. Unwatch cancels it.
func (c *canceller) Watch(cancel *func()) {
	if f := c.cache.Flight(); f != nil {
		f.Cancels(*cancel)
		if c.cache.Background() {
			c.stopWatch = context.AfterFunc(c.request, *cancel)
		}
		return
	}
	conn := c.conn
	if conn == nil {
		c.stopWatch = context.AfterFunc(c.request, *cancel)
		return
	}
	conn.OnLeave(cancel)
}

// Unwatch cancels Watch and reports whether the response is still needed. If not, the origin
// connection is closed or about to be.
func (c *canceller) Unwatch() bool {
	if f := c.cache.Flight(); f != nil {
		f.Cancels(nil)
		return (c.stopWatch == nil || c.stopWatch()) && !f.Cancelled()
	}
	if c.stopWatch != nil {
		return c.stopWatch()
	}
	c.conn.OnLeave(nil)
	return !c.conn.Gone()
}

// Cancelled reports whether the client has disconnected and no other request needs the response.
func (c *canceller) Cancelled() bool {
	if f := c.cache.Flight(); f != nil {
		return f.Cancelled() || c.server.Err() != nil
	}
	if conn := c.conn; conn != nil {
		return conn.Gone()
	}
	return c.request.Err() != nil
}

// functionContext returns a context that is cancelled when the response is no longer needed. Call
// attend only when the function blocks or runs long, because watching for disconnection costs more
// than most calls.
func (c *canceller) functionContext() (ctx context.Context, attend, release func()) {
	conn := c.conn
	if conn == nil || c.cache.Flight() != nil {
		ctx, release = c.Context()
		return ctx, func() {}, release
	}
	ctx, release = leaving(c.request, conn)
	return ctx, conn.Attend, release
}

// Context returns a context for a blocking operation, cancelled when the response is no longer
// needed. Call release afterwards. The request's own context detects disconnection only for HTTP/3.
func (c *canceller) Context() (ctx context.Context, release func()) {
	conn := c.conn
	if f := c.cache.Flight(); f != nil {
		if conn != nil {
			conn.Attend()
		}
		return f.Context(c.server), func() {}
	}
	if conn == nil {
		return c.request, func() {}
	}
	ctx, release = leaving(c.request, conn)
	conn.Attend()
	return ctx, release
}

// leaving returns a context that is cancelled when the client disconnects or release is called.
func leaving(ctx context.Context, conn client) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancel(ctx)
	leave := func() { cancel() }
	conn.OnLeave(&leave)
	return ctx, func() {
		conn.OnLeave(nil)
		cancel()
	}
}
