package ownership

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// backlog is a store with a number of zones that lack a record.
type backlog struct {
	zones, calls, edit atomic.Int64
	down               atomic.Bool
}

func (b *backlog) LastEdit(context.Context) (int64, error) { return b.edit.Load(), nil }

func (b *backlog) PublishZoneOwners(_ context.Context, _ time.Duration, limit int) (int, error) {
	if b.calls.Add(1); b.down.Load() {
		return 0, errors.New("connection refused")
	}
	n := min(b.zones.Load(), int64(limit))
	b.zones.Add(-n)
	return int(n), nil
}

func TestRunFollowsEditsAndRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var store backlog
		go PublishOwnersUntilDone(t.Context(), &store, slog.New(slog.DiscardHandler))
		after := func(d time.Duration, zones, calls int64) {
			t.Helper()
			time.Sleep(d)
			if synctest.Wait(); store.zones.Load() != zones || store.calls.Load() != calls {
				t.Fatalf("%d zones left after %d calls, want %d and %d", store.zones.Load(), store.calls.Load(), zones, calls)
			}
		}
		after(5*time.Second, 0, 1)
		store.zones.Store(batch + 1)
		after(5*time.Second, batch+1, 1)
		store.edit.Add(1)
		after(time.Second, 0, 3)
		store.zones.Store(1) // its edit committed after a later one
		after(recheck, 0, 4)
		after(2*recheck, 0, 4)
		store.zones.Store(1)
		store.down.Store(true)
		store.edit.Add(1)
		after(time.Second, 1, 5)
		store.down.Store(false)
		after(recheck, 0, 6)
		after(renewal, 0, 7)
	})
}
