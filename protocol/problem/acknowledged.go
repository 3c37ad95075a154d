package problem

import (
	"cmp"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/internal/syntax/wiretypes"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

// This file describes the states that acknowledgements also carry. The control plane takes them from
// there for a node that sends no Report.

// OutOfService is the problem of an origin that is ejected or fails its health checks.
func OutOfService(pool, origin string, unhealthy bool, reason string, since time.Time) Problem {
	if unhealthy {
		return Problem{Object: Object{HealthCheck, pool, origin}, Code: Unhealthy, Cause: "its health checks fail: " + cmp.Or(reason, "unknown error"), Since: since}
	}
	return Problem{Object: Object{Origin, pool, origin}, Code: Ejected, Cause: "it is out of service after failed requests: " + cmp.Or(reason, "unknown error"), Since: since}
}

// Overdue is the problem of a pool whose health checks wait for a slot.
func Overdue(pool string, origins int) Problem {
	return Problem{
		Object: Object{Kind: HealthCheck, Pool: pool}, Code: ChecksOverdue,
		Cause: fmt.Sprintf("the health checks of %s are overdue", plural.Count(origins, "origin")),
	}
}

// NotLoaded is the problem of a certificate whose private key a node cannot load.
func NotLoaded(h wiretypes.FailedHost) Problem {
	if h.Pool != "" {
		return Problem{Object: Object{Kind: Certificate, Pool: h.Pool}, Code: ClientKeyFailed, Cause: "cannot load the client certificate: " + h.Message}
	}
	return Problem{Object: Object{Kind: Certificate, Name: h.Host}, Code: HostFailed, Cause: "cannot load the host: " + h.Message}
}
