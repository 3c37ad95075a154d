// Package idle keeps background loops from costing anything while nothing happens. Their timers
// coincide, and they read the database only after it has changed.
package idle

import (
	"context"
	"time"
)

// Beat is the shortest interval of a loop that has nothing to do.
const Beat = 2 * time.Second

// maxRounding limits how much earlier a long timer ends.
const maxRounding = 10 * time.Second

// After is like time.After, but rounds the end down to a multiple of d, or of 10 s if that is less.
// Waking a process costs far more than a look at its memory, so loops should share their wake-ups:
// After(2s) at 8.3 s and After(5s) at 6.8 s both end at 10 s.
//
// The timers of different machines coincide too, so do not use it to pace frequent requests.
func After(d time.Duration) <-chan time.Time {
	now := time.Now()
	end := now.Add(d).Truncate(min(d, maxRounding))
	return time.After(end.Sub(now))
}

// Sleep waits for After(d). It returns false if ctx is done first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
