// Package testclock provides virtual time to tests that poll a clock. They cannot use
// testing/synctest, whose time advances only when every goroutine is blocked.
package testclock

import (
	"sync/atomic"
	"time"
)

// Stepping returns a clock that advances by step each time it is read, and at no other time.
func Stepping(step time.Duration) func() time.Time {
	start := time.Now()
	var reads atomic.Int64
	return func() time.Time { return start.Add(time.Duration(reads.Add(1)) * step) }
}
