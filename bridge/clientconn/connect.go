package clientconn

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// Attempts spaces out a session's connection attempts. It is not safe for concurrent use.
type Attempts struct {
	Interval time.Duration
	next     time.Time
}

// Wait blocks until an attempt may begin, or returns the error of ctx.
func (a *Attempts) Wait(ctx context.Context) error {
	if d := time.Until(a.next); d > 0 {
		wait.Sleep(ctx, d)
	}
	return ctx.Err()
}

// Done records the end of an attempt. Counting from there keeps attempts apart at the broker,
// however long each took to reach it.
func (a *Attempts) Done() { a.next = time.Now().Add(a.Interval) }
