package originclient

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"
)

// Canceller reports when a call's response is no longer needed.
type Canceller interface {
	// Context returns a context for a blocking operation. The call runs release afterwards.
	Context() (ctx context.Context, release func())
	// Watch arranges to run *cancel on cancellation. Unlike Context, it need not allocate.
	Watch(cancel *func())
	// Unwatch undoes Watch and reports whether the response is still needed.
	Unwatch() bool
	// Slow signals that the call is taking long enough to justify polling for a disconnect.
	Slow()
	// Cancelled reports whether the response is no longer needed.
	Cancelled() bool
}

// Hooks receives the events of a call. Failover and Retry may change the request headers.
type Hooks interface {
	// Failover returns the target to try after a failure that permits a retry, or nil to give up.
	Failover(err error) *Target
	// Retry reports that an attempt failed and will be repeated on the same target.
	Retry(err error)
	// Connected reports the connection of an attempt. remote is nil for HTTP/2.
	Connected(remote net.Addr, version string, reused bool)
	// Interim receives each 1xx response other than 100 and 101.
	Interim(h *Head)
}

// Call is one request and its response. Use Do, then CopyBody and Finish (or Tunnel after a 101
// response), and always Close.
type Call struct {
	Request Request
	// Head holds the response status and headers after Do succeeds.
	Head Head
	// Sent is when the request headers of the last attempt were sent.
	Sent time.Time
	// Early reports that the origin responded before the request body ended, so the rest of the
	// body may never be read.
	Early bool

	client    *Client
	canceller Canceller
	hooks     Hooks

	route        route
	firstFailure time.Time // see awaitOrigin

	// HTTP/1.1 and FastCGI state.
	conn   *conn  // watched connection that carries the response
	out    []byte // request headers, followed by an inline body
	length int64  // request body size, noBody or chunkedBody
	inline int    // body bytes at the end of out
	in     []byte // response headers and any data read with them
	body   bodyReader
	upload *upload
	// repaired reports that a header section needed repair, so the connection is not reused.
	repaired bool
	output   scriptOutput // only for FastCGI

	// HTTP/2 state.
	stream         http2Stream
	releaseContext func()
	kept           *keptBody // nil without a request body
	// grpcResponse is set when the origin responds in gRPC. It is nil for other requests.
	grpcResponse *atomic.Bool
}

// NewCall returns a pooled call. Set its Request before calling Do.
func (c *Client) NewCall(canceller Canceller, hooks Hooks) *Call {
	call, ok := c.calls.Get().(*Call)
	if !ok {
		call = new(Call)
	}
	call.client, call.canceller, call.hooks = c, canceller, hooks
	return call
}

// Do sends the request and reads the response headers.
func (c *Call) Do() error {
	c.beginRoute()
	if c.Request.Script != nil {
		return c.doFastCGI()
	}
	if c.Request.usesHTTP2() {
		return c.doHTTP2()
	}
	return c.doHTTP1(nil)
}

// failover switches to the next address or target, and reports whether there is one.
func (c *Call) failover(err error) bool {
	if c.route.leaveAddress() {
		c.hooks.Retry(err)
		return true
	}
	t := c.hooks.Failover(err)
	if t != nil {
		c.Request.Target = t
		c.beginRoute()
	}
	return t != nil
}

// Buffered reports whether the whole response body arrived with the headers.
func (c *Call) Buffered() bool {
	if c.Request.Script != nil {
		return c.output.decoder.Ended()
	}
	b := &c.body
	return c.conn != nil && (b.state == bodyEnded || b.state == bodyCounted && b.left <= int64(len(b.in)))
}

// Finish releases the HTTP/1.1 connection, if any. It can be reused only if complete is true,
// meaning that the whole response was consumed.
func (c *Call) Finish(complete bool) {
	conn := c.conn
	if conn == nil {
		return
	}
	c.conn = nil
	reusable := complete && (c.upload == nil || c.upload.end()) && c.Head.keepAlive && !c.Head.closesUnannounced() && len(c.body.in) == 0
	conn.maxIdle = c.Head.idleTime(c.timeouts().idle)
	reusable = reusable && conn.maxIdle > 0 && !c.repaired && !c.body.repaired && !conn.retired()
	if complete {
		c.upload = nil
	}
	switch needed := c.canceller.Unwatch(); {
	case !needed || !reusable:
		conn.Close()
	case conn.key.pin != nil:
		conn.key.pin.put(conn)
	default:
		c.client.idle.put(conn)
	}
}

// closesUnannounced reports whether the origin is known to close the connection after this response
// without sending "Connection: close". The next request would race with that close.
func (h *Head) closesUnannounced() bool {
	return h.Status == http.StatusForbidden && slices.Contains(h.Fields, Field{"Server", "MinIO"})
}

// StopUpload stops sending the request body and waits until it is no longer being read.
func (c *Call) StopUpload() {
	if c.upload != nil {
		c.upload.end()
		c.upload = nil
	}
	if c.kept != nil {
		c.stream.closeBody()
		c.kept.end()
	}
}

// Close releases the call. Neither it nor the slices of its Head may be used afterwards.
func (c *Call) Close() {
	c.Finish(false)
	if c.releaseContext != nil {
		c.stream.close()
		c.releaseContext()
	}
	c.StopUpload()
	if cap(c.out) > headBufferSize+MaxInlineBody || len(c.in) > 2*headBufferSize {
		return // too large to pool
	}
	client, out, in, fields, connection := c.client, c.out, c.in, c.Head.Fields, c.Head.Connection
	clear(fields) // drop references to the header text
	clear(connection)
	spellings := c.Head.Spellings
	clear(spellings)
	*c = Call{}
	c.Head.Spellings = spellings[:0]
	c.out, c.in, c.Head.Fields, c.Head.Connection = out, in, fields[:0], connection[:0]
	client.calls.Put(c)
}

// IsTimeout reports whether err is a timeout of any kind.
func IsTimeout(err error) bool {
	var t interface{ Timeout() bool }
	return errors.As(err, &t) && t.Timeout() || errors.Is(err, context.DeadlineExceeded)
}
