package web

import (
	"errors"
	"net/http"

	"github.com/guardyn-edge/guardyn/edge/internal/originclient"
)

const bodyTooLarge = "The request's body is larger than this site accepts."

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

// limitBody applies the zone's size limit and the read timeout to the request body, if any.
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
	x.body = originclient.NewRequestBody(x.w.ResponseWriter, body, x.zone.MaxBody, x.server.config.BodyStall, interrupt)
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
	case failure != nil && !x.canceller.Cancelled():
		x.failBody(http.StatusBadRequest, "The request's body is malformed.")
	default:
		return false
	}
	return true
}
