package host

import (
	"context"
	"time"
)

// StopTimeout is how long shutdown waits for in-flight requests.
const StopTimeout = 15 * time.Second

// Component is a running part of a process. Wait blocks until it stops, and Close stops it.
type Component interface {
	Wait() error
	Close(ctx context.Context) error
}
