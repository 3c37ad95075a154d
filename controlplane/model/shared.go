package model

import (
	"context"
	"sync"
)

// SharedCall coalesces concurrent calls to an expensive function and runs one at a time. Callers
// that arrive during a run share the next run, so a result never predates its call. The zero value
// is ready to use.
type SharedCall[T any] struct {
	mu      sync.Mutex
	running bool
	next    *run[T] // queued run, or nil
}

// run is one execution of the function, shared by its callers.
type run[T any] struct {
	ctx    context.Context // cancelled when the last caller leaves
	cancel context.CancelFunc
	fn     func(context.Context) (T, error)
	users  int
	done   chan struct{}
	val    T
	err    error
}

// Do returns the result of a run of fn that starts after the call to do. The context passed to fn
// is cancelled when all callers sharing the run have left.
func (c *SharedCall[T]) Do(ctx context.Context, fn func(context.Context) (T, error)) (T, error) {
	r := c.join(ctx, fn)
	select {
	case <-r.done:
		c.leave(r)
		return r.val, r.err
	case <-ctx.Done():
		c.leave(r)
		var none T
		return none, ctx.Err()
	}
}

func (c *SharedCall[T]) join(ctx context.Context, fn func(context.Context) (T, error)) *run[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next == nil || c.next.users == 0 { // a run without callers is already cancelled
		r := &run[T]{fn: fn, done: make(chan struct{})}
		r.ctx, r.cancel = context.WithCancel(context.WithoutCancel(ctx))
		c.next = r
	}
	r := c.next
	r.users++
	if !c.running {
		c.start()
	}
	return r
}

// start launches a goroutine that executes queued runs until none remain. c.mu must be held.
func (c *SharedCall[T]) start() {
	c.running = true
	go func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		for c.next != nil {
			r := c.next
			c.next = nil
			c.mu.Unlock()
			r.val, r.err = r.fn(r.ctx)
			close(r.done)
			c.mu.Lock()
		}
		c.running = false
	}()
}

func (c *SharedCall[T]) leave(r *run[T]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.users--; r.users == 0 {
		r.cancel()
	}
}
