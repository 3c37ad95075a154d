package wait

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		if !Sleep(ctx, time.Second) || time.Since(start) != time.Second {
			t.Errorf("a sleep of 1s failed or took %v", time.Since(start))
		}
		if Sleep(ctx, time.Hour) || time.Since(start) != time.Minute {
			t.Errorf("a sleep past the deadline succeeded or ended after %v", time.Since(start))
		}
	})
}

func TestBackoffDoublesUpToItsLimit(t *testing.T) {
	for doublings, want := range map[int]time.Duration{
		-1: time.Second, 0: time.Second, 5: 32 * time.Second, 6: time.Minute, 63: time.Minute, math.MaxInt: time.Minute,
	} {
		if got := Backoff(time.Second, doublings, time.Minute); got != want {
			t.Errorf("%d doublings: got %v, want %v", doublings, got, want)
		}
	}
}

func TestJitterRemovesAtMostHalf(t *testing.T) {
	for d := range time.Duration(100) {
		if got := Jitter(d); got < d/2 || got > d {
			t.Errorf("Jitter(%v) = %v", d, got)
		}
	}
}

func TestPaceGrowsToItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for waited, want := range map[time.Duration]time.Duration{
			-time.Hour: firstPause, 0: firstPause, 100 * time.Millisecond: 29 * time.Millisecond, time.Hour: time.Second,
		} {
			if got := Pace(time.Now().Add(-waited), time.Second); got != want {
				t.Errorf("after %s: got %s, want %s", waited, got, want)
			}
		}
	})
}
