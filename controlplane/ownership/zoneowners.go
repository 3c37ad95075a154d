package ownership

import (
	"context"
	"log/slog"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/idle"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// This file sends the workspace of each zone to nodes, so that they can share their capacity
// fairly. Snapshots do not record owners, so the mapping is sent as managed state.

const (
	// Lifetime is how long a record lasts. It is renewed halfway, while its zone needs it.
	Lifetime = 90 * 24 * time.Hour
	// recheck is the time after which a pass is repeated. It retries a failed one, and finds edits
	// that committed out of order.
	recheck = 30 * time.Second
	// renewal is the time between passes while nothing is edited.
	renewal = time.Hour
	// rest is the pause after a pass, as a multiple of its duration. A pass may read every zone that
	// has no record, so this limits the load on a large database.
	rest = 20
	// batch limits the records of one query.
	batch = 16384
)

// OwnerStore writes the records.
type OwnerStore interface {
	// LastEdit returns a number that changes when a zone or workspace is edited.
	LastEdit(ctx context.Context) (int64, error)
	// PublishZoneOwners writes the owner records of up to limit zones that can use a shared resource,
	// and whose record is missing, wrong or lasts less than half of lifetime. It returns their number.
	// It writes none in an installation that has always had one workspace and no origin grant.
	PublishZoneOwners(ctx context.Context, lifetime time.Duration, limit int) (int, error)
}

// PublishOwnersUntilDone keeps the records current until ctx is done. It follows saved zones rather than published ones,
// so a record normally reaches nodes before its zone does. Several control planes may run it at once.
func PublishOwnersUntilDone(ctx context.Context, store OwnerStore, log *slog.Logger) {
	var seen int64
	var due time.Time
	reads := idle.FromContext(ctx).NewReader()
	for pause := time.Second; wait.Sleep(ctx, pause-time.Second) && reads.Next(ctx, time.Second); {
		pause = time.Second
		start := time.Now()
		edit, err := store.LastEdit(ctx)
		if err == nil && edit == seen && start.Before(due) {
			continue
		}
		if due = start.Add(renewal); edit != seen {
			due = start.Add(recheck)
		}
		if err == nil {
			seen, err = edit, PublishOwners(ctx, store)
		}
		if pause = min(max(time.Second, rest*time.Since(start)), recheck); err != nil && ctx.Err() == nil {
			log.Warn("could not publish the owners of zones; nodes treat each new zone as its own owner until it succeeds", "error", err)
			pause, due = recheck, start
			reads.Again()
		}
	}
}

// PublishOwners writes every outdated record once.
func PublishOwners(ctx context.Context, store OwnerStore) error {
	for {
		if n, err := store.PublishZoneOwners(ctx, Lifetime, batch); err != nil || n < batch {
			return err
		}
	}
}
