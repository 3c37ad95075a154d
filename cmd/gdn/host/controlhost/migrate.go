package controlhost

import (
	"context"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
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

const (
	// leaseWait is longer than the lease that a crashed control plane leaves behind.
	leaseWait = DefaultLease + 2*time.Second
	// takeoverWait is how long the lease must stay free. When its holder stops, another control plane
	// takes it at its next attempt. Every release tries once a second, with a timeout of 2 s.
	takeoverWait = 4 * time.Second
	leaseProbe   = 500 * time.Millisecond
)

// MigrateAlone is like Migrate, but returns ErrOlderPlane instead of changing the schema under a
// running control plane.
func MigrateAlone(ctx context.Context, rawURL string) error {
	return migrateAlone(ctx, rawURL, takeoverWait)
}

func migrateAlone(ctx context.Context, rawURL string, mustStayFree time.Duration) error {
	began := time.Now()
	for freeSince := (time.Time{}); ; {
		use, err := probeOlderPlanes(ctx, rawURL)
		if err != nil {
			return err
		}
		switch {
		case use == leaseHeld:
			freeSince = time.Time{}
		case freeSince.IsZero():
			freeSince = time.Now()
		}
		switch {
		case use == schemaNotShared, use == leaseFree && time.Since(freeSince) >= mustStayFree:
			return Migrate(ctx, rawURL)
		case use == leaseHeld && time.Since(began) > leaseWait:
			return ErrOlderPlane
		case !wait.Sleep(ctx, leaseProbe):
			return ctx.Err()
		}
	}
}

// databaseUse is what a probe shows about older control planes.
type databaseUse int

const (
	schemaNotShared databaseUse = iota // no older control plane can run on this schema
	leaseFree
	leaseHeld
)

// probeOlderPlanes checks whether a process holds the coordinator's lease of an outdated schema. The
// control planes of every release compete for that lease, also on SQLite and behind a pooler.
func probeOlderPlanes(ctx context.Context, rawURL string) (databaseUse, error) {
	db, err := store.Open(ctx, rawURL)
	if err == nil {
		return schemaNotShared, db.Close()
	}
	if schema, ok := errors.AsType[*store.SchemaError](err); !ok || schema.Have == 0 || schema.Have > schema.Want {
		return schemaNotShared, nil // Migrate reports a failure
	}
	cohort, err := sqlstore.Open(ctx, rawURL, cohortName)
	if _, ok := errors.AsType[*sqlstore.SchemaError](err); ok {
		return schemaNotShared, nil
	}
	if err != nil {
		return leaseHeld, err
	}
	defer cohort.Close()
	lease, err := cohort.Acquire(ctx, "gdn migrate", barrier.MinLease)
	if _, held := errors.AsType[*barrier.HeldError](err); held {
		return leaseHeld, nil
	}
	if err == nil {
		err = cohort.Release(ctx, lease)
	}
	if errors.Is(err, barrier.ErrLost) { // another migration has released it
		err = nil
	}
	return leaseFree, err
}
