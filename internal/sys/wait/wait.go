// Package wait has waits that a context can end, and the backoff of retry loops.
package wait

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

// Sleep waits for d. It returns false if ctx is done first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// Group waits for g. It returns ctx's error if ctx is done first.
func Group(ctx context.Context, g *sync.WaitGroup) error {
	ended := make(chan struct{})
	go func() {
		g.Wait()
		close(ended)
	}()
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Backoff returns first doubled the given number of times, but at most limit. It does not overflow,
// and treats a negative count as zero.
func Backoff(first time.Duration, doublings int, limit time.Duration) time.Duration {
	doublings = max(doublings, 0)
	if first > limit>>doublings {
		return limit
	}
	return first << doublings
}

// Jitter returns a random duration from half of d to d, so that clients do not retry together.
func Jitter(d time.Duration) time.Duration { return d - rand.N(d/2+1) }
