package pool

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/network"
)

// Result is the outcome of one request to an origin.
type Result struct {
	// Status is the final response status, or 0 if there was no response.
	Status int
	// Err explains a missing or incomplete response. context.Canceled, or a nil Err with no Status,
	// means that the client disconnected. That does not count against the origin.
	Err error
	// Latency is the time until the response headers arrived or the request failed.
	Latency time.Duration
}

// Kind classifies a Result.
type Kind int

// Result kinds. NoAnswer and TimedOut always count towards ejection. A 5xx response counts if the
// pool lists its status as a failure.
const (
	Answered     Kind = iota // status below 500
	ServerError              // 5xx other than a gateway error
	GatewayError             // 502, 503 or 504
	NoAnswer                 // the connection failed or broke
	TimedOut                 // the origin timed out
	Canceled                 // the client disconnected
	kinds
)

// String returns the value of the "result" metric label.
func (k Kind) String() string {
	switch k {
	case Answered:
		return "answered"
	case ServerError:
		return "server_error"
	case GatewayError:
		return "gateway_error"
	case NoAnswer:
		return "no_answer"
	case TimedOut:
		return "timed_out"
	case Canceled:
		return "canceled"
	default:
		return "unknown"
	}
}

// Kind classifies r.
func (r Result) Kind() Kind {
	switch left := r.Err == nil || errors.Is(r.Err, context.Canceled); {
	case !left && timedOut(r.Err):
		return TimedOut
	case !left:
		return NoAnswer
	case r.Status == http.StatusBadGateway || r.Status == http.StatusServiceUnavailable || r.Status == http.StatusGatewayTimeout:
		return GatewayError
	case r.Status >= 500:
		return ServerError
	case r.Status > 0 && r.Err == nil:
		return Answered
	default:
		return Canceled
	}
}

func timedOut(err error) bool {
	var t interface{ Timeout() bool }
	return errors.As(err, &t) && t.Timeout() || errors.Is(err, context.DeadlineExceeded)
}

// reason describes the failure for the zone's workspace.
func (r Result) reason() string {
	if r.Err != nil {
		return network.Redact(r.Err)
	}
	return "status " + strconv.Itoa(r.Status)
}
