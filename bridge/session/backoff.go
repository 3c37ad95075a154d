package session

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// Logger is the subset of slog.Logger that sessions use.
type Logger interface {
	Info(msg string, args ...any)
	Warn(msg string, args ...any)
}

// Backoff is an exponential retry delay that starts at Min and doubles up to Max. Jitter picks a
// random 50% to 100% of each delay.
type Backoff struct{ Min, Max time.Duration }

// DefaultBackoff is used in place of a zero or invalid Backoff.
var DefaultBackoff = Backoff{100 * time.Millisecond, 10 * time.Second}

// Delay returns the wait after the given attempt. Attempts are numbered from 1.
func (b Backoff) Delay(attempt int) time.Duration {
	b = b.orDefault()
	return wait.Jitter(wait.Backoff(b.Min, attempt-1, b.Max))
}

func (b Backoff) orDefault() Backoff {
	if b.Min <= 0 || b.Max < b.Min {
		return DefaultBackoff
	}
	return b
}

// Held reports whether a connection lasted longer than Max, which resets the backoff. Connections
// that keep dropping immediately therefore get increasing delays.
func (b Backoff) Held(connected time.Duration) bool { return connected > b.orDefault().Max }

// Wait sleeps for the delay of the given attempt. It returns false if ctx ends first.
func (b Backoff) Wait(ctx context.Context, attempt int) bool {
	return wait.Sleep(ctx, b.Delay(attempt))
}
