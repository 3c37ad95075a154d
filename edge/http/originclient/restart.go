package originclient

import (
	"context"
	"errors"
	"io"
	"syscall"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// retryPause is the time between two attempts to connect to an origin.
const retryPause = 250 * time.Millisecond

// tryAgain reports whether to make another attempt after a failure to connect. It prefers another
// target to waiting for this one.
func (c *Call) tryAgain(ctx context.Context, err error) bool {
	return c.failover(err) || c.awaitOrigin(ctx, err)
}

// tryAgainHTTP1 is like tryAgain for a call that holds no context.
func (c *Call) tryAgainHTTP1(err error) bool {
	if c.failover(err) {
		return true
	}
	ctx, release := c.canceller.Context()
	defer release()
	return c.awaitOrigin(ctx, err)
}

// awaitOrigin pauses if the origin may be restarting and its pool's retry timeout has not passed.
// Nothing has been sent, so any request can be repeated.
func (c *Call) awaitOrigin(ctx context.Context, err error) (again bool) {
	transport := c.Request.Target.key.transport
	if transport == nil || !mayRecover(err) {
		return false
	}
	if c.firstFailure.IsZero() {
		c.firstFailure = time.Now()
	}
	left := time.Duration(transport.Timeouts.Retry) - time.Since(c.firstFailure)
	if left <= 0 {
		return false
	}
	select {
	case <-ctx.Done():
		return false
	case <-time.After(min(left, retryPause)):
		if c.Sent.IsZero() { // no address has received the request, so each gets another chance
			c.route.tried = nil
		}
		return true
	}
}

// mayRecover reports whether err is a failure to connect that a restart of the origin can cause.
// Waiting does not help if the node refuses the address, or if the TLS settings are wrong.
func mayRecover(err error) bool {
	failed, ok := errors.AsType[connectError](err)
	if !ok {
		return false
	}
	if failed.handshake {
		// A proxy in front of a container accepts the connection, and then closes it.
		closed := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
		return closed || IsTimeout(err)
	}
	switch code, _ := Diagnose(err); code {
	case problem.ConnectionRefused, problem.Unreachable, problem.NameUnresolved, problem.SocketMissing:
		return true
	default:
		// A server creates its socket before it sets the permissions.
		return errors.Is(err, staticfiles.ErrUnwritable)
	}
}
