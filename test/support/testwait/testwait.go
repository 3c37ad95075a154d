// Package testwait polls for conditions that have no event to wait on, such as the state of another
// process. In a testing/synctest bubble it advances virtual time.
package testwait

import (
	"context"
	"errors"
	"testing"
	"time"
)

// Timeout limits each wait. It only detects hangs, so it allows for a very busy machine.
const Timeout = 2 * time.Minute

// The pause between two checks grows to usualPause. After a costly check, such as one that starts a
// process, it can be as long as maxPause, so that polling leaves the CPU to the code under test.
const (
	usualPause = 20 * time.Millisecond
	maxPause   = 150 * time.Millisecond
)

// Eventually calls check until it returns nil. After Timeout it stops the test with check's last
// error. It also works in cleanup functions.
func Eventually(t testing.TB, what string, check func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	if err := Poll(ctx, check); err != nil {
		t.Fatalf("timed out waiting for %q: %v", what, err)
	}
}

// Until is Eventually for a condition that has no error to report.
func Until(t testing.TB, what string, done func() bool) {
	t.Helper()
	Eventually(t, what, func() error {
		if !done() {
			return errors.New("the condition is still false")
		}
		return nil
	})
}

// Poll calls check until it returns nil or ctx ends, and returns its last result.
func Poll(ctx context.Context, check func() error) error {
	for pause := time.Millisecond; ; pause = min(2*pause, usualPause) {
		start := time.Now()
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(min(max(pause, 3*time.Since(start)), maxPause)):
		case <-ctx.Done():
			return err
		}
	}
}
