package web

import (
	"net/http"
	"strconv"

	"github.com/guardyn-edge/guardyn/edge/http/originclient"
)

// grpcStatus returns the gRPC status code for an error that the node generates.
func grpcStatus(status int) string {
	switch status {
	case http.StatusRequestTimeout, http.StatusGatewayTimeout:
		return "4" // DEADLINE_EXCEEDED
	case http.StatusForbidden:
		return "7" // PERMISSION_DENIED
	case http.StatusRequestEntityTooLarge, http.StatusRequestHeaderFieldsTooLarge:
		return "8" // RESOURCE_EXHAUSTED
	case http.StatusNotFound, http.StatusMethodNotAllowed:
		return "12" // UNIMPLEMENTED
	case http.StatusBadRequest, http.StatusInternalServerError, http.StatusLoopDetected:
		return "13" // INTERNAL
	case http.StatusMisdirectedRequest, http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable:
		return "14" // UNAVAILABLE
	case http.StatusUnauthorized:
		return "16" // UNAUTHENTICATED
	}
	return "2" // UNKNOWN
}

// setGRPCStatus describes an HTTP error status in headers whose names start with prefix.
func setGRPCStatus(h http.Header, prefix string, status int) {
	h[prefix+"Grpc-Status"] = []string{grpcStatus(status)}
	h[prefix+"Grpc-Message"] = []string{"guardyn: " + http.StatusText(status) + " (HTTP " + strconv.Itoa(status) + ")"}
}

// failGRPC sends an error as a trailers-only response if the request is a gRPC call, and reports
// whether it did. gRPC requires status 200, but logs and metrics record the given status.
func (x *exchange) failGRPC(status int) bool {
	if status < 400 || x.r.ProtoMajor < 2 || !originclient.IsGRPC(x.r.Method, x.r.Header) {
		return false
	}
	h := x.w.Header()
	h.Set("Content-Type", originclient.GRPCContentType)
	setGRPCStatus(h, "", status)
	x.w.status = status
	x.w.WriteHeader(http.StatusOK)
	return true
}

// endGRPC ends a gRPC response that failed midway with a status, and reports whether it did. Other
// responses can only be aborted.
func (x *exchange) endGRPC(call *originclient.Call, err error) bool {
	if x.r.ProtoMajor < 2 || !call.StreamsGRPC() || x.canceller.Cancelled() {
		return false
	}
	status := http.StatusBadGateway
	if isTooLarge(err) {
		status = http.StatusRequestEntityTooLarge
	} else if call.DeadlinePassed(err) {
		status = http.StatusRequestTimeout
	} else if originclient.IsTimeout(err) || x.body != nil && x.body.Stalled() {
		status = http.StatusGatewayTimeout
	}
	setGRPCStatus(x.w.Header(), http.TrailerPrefix, status)
	x.w.failed = true // logged as cut_off
	return true
}
