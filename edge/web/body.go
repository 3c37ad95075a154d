package web

import (
	"cmp"
	"errors"
	"net/http"
	"time"

	"github.com/guardyn-edge/guardyn/edge/http/flow"
	"github.com/guardyn-edge/guardyn/edge/http/h2server"
	"github.com/guardyn-edge/guardyn/edge/http/originclient"
	"github.com/guardyn-edge/guardyn/edge/http/spool"
)

// bodyTooLarge responds to a request whose body exceeds the limit.
func (x *exchange) bodyTooLarge() {
	x.warnTooLarge(x.decision.MaxBody, x.decision.BodyLimitName())
	x.failBody(http.StatusRequestEntityTooLarge, "The request's body is larger than this site accepts.")
}

func isTooLarge(err error) bool {
	_, ok := errors.AsType[*http.MaxBytesError](err)
	return ok
}

// failBody sends an error response and prevents connection reuse, because the body is unread.
func (x *exchange) failBody(status int, text string) {
	x.closeConnection()
	x.fail(status, text)
}

// closeConnection closes an HTTP/1.1 connection after this response, as required when the body is
// partly read. It has no effect on HTTP/2.
func (x *exchange) closeConnection() {
	if x.r.ProtoMajor < 2 {
		x.w.Header().Set("Connection", "close")
	}
}

// limitBody applies the size limit and the read timeout to the request body, if any.
func (x *exchange) limitBody() {
	body := x.r.Body
	if body == nil || body == http.NoBody || x.r.ContentLength == 0 {
		return
	}
	var interrupt func()
	if conn := x.w.conn; conn != nil {
		interrupt = conn.InterruptRead
	} else {
		interrupt = func() { body.Close() }
	}
	switch stream := x.w.ResponseWriter.(type) {
	case *h2server.Stream:
		stream.SetAccount(x.windows())
	case *http3Writer:
		stream.conn.flow.setAccount(x.windows())
	}
	timeout := cmp.Or(time.Duration(x.decision.Timeouts.Read), x.server.config.BodyStall)
	x.body = originclient.NewRequestBody(x.w.ResponseWriter, body, x.decision.MaxBody, timeout, interrupt)
}

// windows returns the account that pays for the request's flow control windows.
func (x *exchange) windows() flow.Account { return x.server.windows.Account(x.zone.Owner()) }

// limitWrites applies the site's write timeout, if any, to this response only.
func (x *exchange) limitWrites() {
	timeout := time.Duration(x.decision.Timeouts.Write)
	if timeout == 0 {
		return
	}
	if client := x.w.client; client != nil {
		client.SetWriteStall(timeout)
	}
	if stream, ok := x.w.ResponseWriter.(*http3Writer); ok {
		stream.stall = timeout
	}
}

// bodyFailed sends the error response for a failed request body. It returns false if the body did
// not fail or the client disconnected.
func (x *exchange) bodyFailed(failure error, stalled bool) bool {
	switch {
	case isTooLarge(failure):
		x.bodyTooLarge()
	case errors.Is(failure, spool.ErrUnreadable):
		x.bufferFailed(failure)
	case stalled:
		x.failBody(http.StatusRequestTimeout, "The request's body did not arrive in time.")
	case failure != nil && !x.canceller.Cancelled():
		x.failBody(http.StatusBadRequest, "The request's body is malformed.")
	default:
		return false
	}
	return true
}
