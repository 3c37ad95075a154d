package controlhost

import (
	"context"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/store"
)

// Migrate upgrades the control plane and rollout tables in the database at rawURL. It is idempotent
// and safe to run from several processes at once.
func Migrate(ctx context.Context, rawURL string) error {
	if err := store.Migrate(ctx, rawURL); err != nil {
		return err
	}
	return sqlstore.MigrateURL(ctx, rawURL)
}

// ErrOlderPlane means that a migration was refused because an older control plane uses the database.
var ErrOlderPlane = errors.New("an older control plane is running on this database, and a migration would make it serve wrong data; " +
	"stop every control plane and try again, nodes keep serving meanwhile")

// leaseWait is longer than the lease that a crashed control plane leaves behind.
const leaseWait = DefaultLease + 2*time.Second

// MigrateAlone is like Migrate, but returns ErrOlderPlane instead of changing the schema under a
// running control plane.
func MigrateAlone(ctx context.Context, rawURL string) error {
	for deadline := time.Now().Add(leaseWait); ; {
		running, err := olderPlaneRuns(ctx, rawURL)
		switch {
		case err != nil:
			return err
		case !running:
			return Migrate(ctx, rawURL)
		case time.Now().After(deadline):
			return ErrOlderPlane
		case !wait.Sleep(ctx, time.Second):
			return ctx.Err()
		}
	}
}

// olderPlaneRuns reports whether the schema is outdated while a process holds the coordinator's lease.
// The control planes of every release compete for that lease, also on SQLite and behind a pooler.
func olderPlaneRuns(ctx context.Context, rawURL string) (bool, error) {
	db, err := store.Open(ctx, rawURL)
	if err == nil {
		return false, db.Close()
	}
	if schema, ok := errors.AsType[*store.SchemaError](err); !ok || schema.Have == 0 || schema.Have > schema.Want {
		return false, nil // Migrate reports a failure
	}
	cohort, err := sqlstore.Open(ctx, rawURL, cohortName)
	if _, ok := errors.AsType[*sqlstore.SchemaError](err); ok {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer cohort.Close()
	lease, err := cohort.Acquire(ctx, "gdn migrate", barrier.MinLease)
	if _, held := errors.AsType[*barrier.HeldError](err); held {
		return true, nil
	}
	if err == nil {
		err = cohort.Release(ctx, lease)
	}
	if errors.Is(err, barrier.ErrLost) { // another migration has released it
		err = nil
	}
	return false, err
}
