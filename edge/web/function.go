package web

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/guardyn-edge/guardyn/edge/function"
	"github.com/guardyn-edge/guardyn/internal/syntax/fieldname"
)

// callFunction runs the selected function and sends its response.
func (x *exchange) callFunction() {
	if x.body != nil {
		defer x.body.Stop()
	}
	request := x.functionRequest()
	ctx, attend, release := x.canceller.functionContext()
	request.Attend = attend
	x.called()
	resp, err := x.function.Call(ctx, request)
	release()
	x.noteFunction(err)
	if x.trace != nil {
		x.returned(functionUsage(resp, err), err)
	}
	if x.body != nil && x.body.Unread() {
		x.closeConnection()
	}
	if err != nil {
		x.functionFailed(err)
		return
	}
	defer resp.Close()
	hasBody := FunctionAnswer(x.w.Header(), resp)
	x.cache.WriteHead(resp.Status, resp.Header["Connection"], true)
	if hasBody && x.r.Method != http.MethodHead {
		x.cache.Write(resp.Body) //nolint:errcheck // fails only if the client disconnected
	}
	x.completeFingerprint()
}

// FunctionAnswer copies resp's headers to h, except hop-by-hop headers and those reserved for the
// node. It removes the body if the status forbids one. hasBody reports whether the response carries
// a body, even an empty one.
func FunctionAnswer(h http.Header, resp *function.Response) (hasBody bool) {
	connection := resp.Header["Connection"]
	for name, values := range resp.Header {
		if !fieldname.HopByHop(name) && !fieldname.Node(name) && !listed(connection, name) {
			h[name] = values
		}
	}
	switch resp.Status {
	case http.StatusNoContent, http.StatusNotModified:
		resp.Body = nil // RFC 9110 §15.3.5, §15.4.5
		return false
	case http.StatusResetContent:
		resp.Body = nil // RFC 9110 §15.3.6
	}
	h["Content-Length"] = []string{strconv.Itoa(len(resp.Body))}
	return true
}

// functionUsage returns the resource usage of a successful or failed call.
func functionUsage(resp *function.Response, err error) function.Usage {
	var failed *function.Error
	switch {
	case err == nil:
		return resp.Usage
	case errors.As(err, &failed):
		return failed.Usage
	default:
		return function.Usage{}
	}
}

// functionRequest builds a function's input from the target and headers that an origin would
// receive.
func (x *exchange) functionRequest() *function.Request {
	r := &function.Request{
		Method: x.r.Method, Scheme: x.scheme, Host: x.rule.Host, Authority: x.rule.Authority,
		Client: x.rule.Client, Header: x.r.Header, Length: x.rule.ContentLength, Owner: x.zone.Owner(),
	}
	r.Path, r.Query = x.rule.ForwardedParts()
	if x.body != nil {
		r.Body, r.Interrupt = x.body, x.body.Interrupt
	}
	return r
}

// maxTold limits the bytes of a function's standard error included in the access log.
const maxTold = 256

// functionFailed responds to a failed call: 503 if it exceeded a limit or there was no capacity,
// and 502 for other function errors.
func (x *exchange) functionFailed(err error) {
	var failed *function.Error
	if !errors.As(err, &failed) {
		x.originErr = err
		x.fail(http.StatusBadGateway, "The site's function failed.")
		return
	}
	switch failed.Kind {
	case function.Left:
		x.clientLeft()
	case function.BodyFailed:
		if !x.bodyFailed(x.body.Err(), x.body.Stalled()) {
			x.clientLeft()
		}
		return
	}
	x.originErr = err
	if told := bytes.TrimSpace(failed.Usage.Stderr); len(told) > 0 {
		x.originErr = fmt.Errorf("%w: %q", err, told[max(0, len(told)-maxTold):])
	}
	switch {
	case failed.Kind == function.Busy:
		x.w.Header().Set("Retry-After", "1")
		x.fail(http.StatusServiceUnavailable, "The site's function is overloaded.")
	case failed.Kind.Overrun():
		x.fail(http.StatusServiceUnavailable, "The site's function exceeded a resource limit.")
	default:
		x.fail(http.StatusBadGateway, "The site's function failed.")
	}
}
