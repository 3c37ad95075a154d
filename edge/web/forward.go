package web

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"time"
)

// forward proxies the request to its target.
func (x *exchange) forward() {
	if o := x.target.origin; o != nil {
		o.Begin()
		x.sent = time.Now()
		defer func() { x.target.origin.End(x.result) }()
	}
	if x.body != nil {
		defer x.body.stop()
	}
	x.try()
	if x.speaksHTTP2() {
		x.forwardHTTP2()
		return
	}
	x.forwardHTTP1(nil)
}

// forwardHTTP1 proxies the request over HTTP/1.1. If c is not nil, it is tried first.
func (x *exchange) forwardHTTP1(c *originConn) {
	t := x.server.origins.transit()
	pumped, ok := x.prepare(t)
	if !ok {
		return
	}
	defer func() {
		if x.pump != nil {
			x.pump.end()
		}
	}()
	c, err := x.ask(t, c, pumped)
	if err == errOtherProtocol {
		if t.small > 0 {
			x.body.ReadCloser = io.NopCloser(bytes.NewReader(t.out[len(t.out)-t.small:]))
		}
		x.forwardHTTP2()
		return
	}
	if err != nil {
		x.originFailed(err)
		return
	}
	if t.head.status == http.StatusSwitchingProtocols {
		if !x.unwatch() {
			c.Close()
			x.clientLeft()
		}
		x.tunnel(c, t)
		return
	}
	if !x.relay(c, t) {
		x.unwatch()
		c.Close()
		x.abandon()
		return
	}
	whole := x.pump == nil || x.pump.end()
	x.pump = nil
	if stayed := x.unwatch(); stayed && whole && t.head.keep && len(t.body.in) == 0 {
		if x.pin != nil {
			x.pin.put(c)
		} else {
			x.server.origins.idle.put(c)
		}
	} else {
		c.Close()
	}
	x.server.origins.done(t)
}

// prepare serialises the request headers into t. It appends a small body, unless Expect is set, so
// that one write sends both. pumped reports that the body must be streamed instead. If ok is false,
// an error response has been sent.
func (x *exchange) prepare(t *transit) (pumped, ok bool) {
	r := x.r
	t.small = 0
	switch t.length = r.ContentLength; {
	case x.body == nil:
		if t.length != 0 || len(r.Header["Content-Length"]) == 0 {
			t.length = noBody
		}
	case t.length < 0:
		t.length, pumped = chunkedBody, true
	case t.length > maxSmallBody || len(r.Header["Expect"]) > 0:
		pumped = true
	default:
		t.small = int(t.length)
	}
	t.out = x.appendRequest(t.out[:0], t.length)
	if t.small == 0 {
		return pumped, true
	}
	at := len(t.out)
	t.out = append(t.out, make([]byte, t.small)...)
	for at < len(t.out) {
		n, err := x.body.Read(t.out[at:])
		if at += n; err != nil && at < len(t.out) {
			x.originFailed(err)
			return false, false
		}
	}
	x.body.ended.Store(true)
	return false, true
}

// errOtherProtocol means that failover selected an HTTP/2 origin.
var errOtherProtocol = errors.New("the next origin uses HTTP/2")

// ask sends the request and reads the response headers into t. It returns the connection with watch
// still active. If connecting fails, it tries the pool's next origin.
func (x *exchange) ask(t *transit, c *originConn, pumped bool) (_ *originConn, err error) {
	fresh := false
	for {
		if c == nil {
			if c, err = x.originConn(fresh); err != nil {
				if x.left() || !x.next(err) {
					return nil, err
				}
				if x.speaksHTTP2() {
					return nil, errOtherProtocol
				}
				x.readdress(t)
				fresh = false
				continue
			}
		}
		if x.trace != nil {
			x.tryConnected(c.RemoteAddr(), "1.1", c.reused)
		}
		x.watch(c)
		var came bool
		if came, err = x.send(t, c, pumped); err == nil {
			return c, nil
		}
		stayed := x.unwatch()
		c.Close()
		// The origin probably closed the idle connection, so retry a safe request on a new one.
		if again := c.reused && !came && !fresh && stayed && x.body == nil && safe(x.r.Method) && !timedOut(err); !again {
			return nil, err
		}
		c, fresh = nil, true
		if x.trace != nil {
			x.tryFailed(err)
			x.try()
			x.readdress(t)
		}
	}
}

// originConn returns an HTTP/1.1 connection to the target. It reuses an idle one unless fresh is
// true.
func (x *exchange) originConn(fresh bool) (*originConn, error) {
	if !fresh {
		if c := x.server.origins.idle.get(x.target.key); c != nil {
			return c, nil
		}
	}
	ctx, release := x.context()
	defer release()
	c, _, err := x.server.origins.dial(ctx, x.target, nil)
	return c, err
}

// readdress rebuilds the serialised request for a new attempt.
func (x *exchange) readdress(t *transit) {
	small := bytes.Clone(t.out[len(t.out)-t.small:])
	t.out = append(x.appendRequest(t.out[:0], t.length), small...)
}

// send writes the request in t and reads the response headers. came reports whether any response
// bytes arrived.
func (x *exchange) send(t *transit, c *originConn, pumped bool) (came bool, err error) {
	if _, err := c.Write(t.out); err != nil {
		return false, err
	}
	x.asked = time.Now()
	if pumped {
		// Clear the previous request's deadline so that it cannot expire during the upload.
		if err := c.SetReadDeadline(time.Time{}); err != nil {
			return false, err
		}
		x.startPump(c, x.r.ContentLength < 0)
	} else if err := c.SetReadDeadline(x.asked.Add(min(attendAfter, x.server.origins.headerTimeout))); err != nil {
		return false, err
	}
	came, err = x.readHead(t, c)
	if err != nil && x.pump != nil {
		err = errors.Join(x.pump.failure(), err)
	}
	return came, err
}

// maxInterim limits the number of 1xx responses per request.
const maxInterim = 16

// readHead reads the headers of the final or 101 response, forwarding other 1xx responses.
func (x *exchange) readHead(t *transit, c *originConn) (came bool, err error) {
	in := t.in[:0]
	for range maxInterim {
		var scan lineScan
		var n int
		for {
			if n, err = scan.scan(in); err != nil {
				return true, err
			}
			if n > maxHeaderBytes || n == 0 && len(in) >= maxHeaderBytes {
				return true, headError("headers exceed 64 KiB")
			}
			if n > 0 {
				break
			}
			if len(in) == len(t.in) {
				t.in = append(t.in, make([]byte, len(t.in))...)
				in = t.in[:len(in)]
			}
			m, err := c.Read(t.in[len(in):])
			in = t.in[:len(in)+m]
			if m == 0 && err != nil {
				if x.waitsOn(c, err) {
					continue
				}
				return came || len(in) > 0, brokenOff(err)
			}
		}
		came = true
		if err := t.head.parse(string(in[:n])); err != nil {
			return true, err
		}
		rest := in[n:]
		if !t.head.interim() {
			if x.pump == nil {
				if more := t.head.length < 0 || int64(len(rest)) < t.head.length; more {
					if conn := x.w.conn; conn != nil {
						conn.Attend()
					}
					c.stream(newIdleClock(x.server.config.StreamIdleTimeout))
				}
			} else {
				idle := newIdleClock(x.server.config.StreamIdleTimeout)
				if x.early = x.pump.answer(); x.early {
					x.body.stream(idle)
				}
				c.stream(idle)
			}
			t.body.begin(c, &t.head, x.r.Method, t.in, rest)
			return true, nil
		}
		x.interim(&t.head)
		in = t.in[:copy(t.in, rest)]
	}
	return true, headError("too many interim responses")
}

// waitsOn handles the short initial read timeout. It starts watching for client disconnection,
// extends the deadline and reports whether to continue reading.
func (x *exchange) waitsOn(c *originConn, err error) bool {
	conn := x.w.conn
	left := x.server.origins.headerTimeout - time.Since(x.asked)
	if x.pump != nil || left <= 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	if conn != nil {
		conn.Attend()
	}
	return c.SetReadDeadline(time.Now().Add(left)) == nil
}

// originFailed sends the error response for a failed origin request. Client errors and
// disconnections do not count against the origin.
func (x *exchange) originFailed(err error) {
	x.result.Latency = time.Since(x.sent)
	unread, awaited := false, false
	if b := x.body; b != nil {
		failure, stalled := b.failure(), b.stalled.Load()
		awaited = b.awaited()
		if x.stopBody != nil {
			x.stopBody() // do not delay the response for the request body
		}
		unread = !b.ended.Load()
		if x.bodyFailed(failure, stalled) {
			return
		}
	}
	if x.left() {
		x.clientLeft()
	}
	x.originErr = err
	switch {
	case refusedStream(err):
		x.result.Status = http.StatusServiceUnavailable // the HTTP/1.1 equivalent of REFUSED_STREAM
	case !awaited:
		x.result.Err = err // slow uploads are excluded so that clients cannot eject origins
	}
	x.tryFailed(err)
	x.server.counters.originErrors.Add(1)
	if unread {
		x.closeConnection()
	}
	if timedOut(err) {
		x.fail(http.StatusGatewayTimeout, "The site's server did not respond in time.")
		return
	}
	x.fail(http.StatusBadGateway, "The site's server could not be reached.")
}

// awaited reports whether a Read is in progress.
func (b *requestBody) awaited() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.reading
}

// bodyFailed sends the error response for a failed request body. It returns false if the body did
// not fail or the client disconnected.
func (x *exchange) bodyFailed(failure error, stalled bool) bool {
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(failure, &tooLarge):
		x.failBody(http.StatusRequestEntityTooLarge, bodyTooLarge)
	case stalled:
		x.failBody(http.StatusRequestTimeout, "The request's body did not arrive in time.")
	case failure != nil && !x.left():
		x.failBody(http.StatusBadRequest, "The request's body is malformed.")
	default:
		return false
	}
	return true
}

// clientLeft aborts the handler without a response. Returning normally would send an empty 200.
func (x *exchange) clientLeft() {
	x.w.status = statusClientGone
	panic(http.ErrAbortHandler)
}

func timedOut(err error) bool {
	var t interface{ Timeout() bool }
	return errors.As(err, &t) && t.Timeout() || errors.Is(err, context.DeadlineExceeded)
}
