package sqlconn

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

// lockRetry is the interval between attempts to take the migration lock.
const lockRetry = 50 * time.Millisecond

// lockMigrations takes a PostgreSQL advisory lock and creates the schema for the version table if
// needed. The lock occupies one connection until release is called or ctx ends.
func lockMigrations(ctx context.Context, db *sql.DB, key int64, schema string) (release func() error, err error) {
	tx, err := waitForLock(ctx, db, key)
	if err != nil {
		return nil, fmt.Errorf("take the migration lock: %w", err)
	}
	release = tx.Rollback
	// Check first, because CREATE SCHEMA IF NOT EXISTS needs a database privilege that the owner of
	// an existing schema may lack.
	name := pgx.Identifier{schema}.Sanitize()
	var there bool
	err = db.QueryRowContext(ctx, `SELECT to_regnamespace($1) IS NOT NULL`, name).Scan(&there)
	if err == nil && !there {
		_, err = db.ExecContext(ctx, `CREATE SCHEMA `+name)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create schema %s: %w", schema, err), release())
	}
	return release, nil
}

// waitForLock returns a transaction that holds an advisory lock. It polls, because blocked waiters
// could occupy all of a pooler's server connections and leave none for the migration.
func waitForLock(ctx context.Context, db *sql.DB, key int64) (*sql.Tx, error) {
	timeout := time.After(MigrationTimeout)
	for {
		tx, err := db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
		if err != nil {
			return nil, err
		}
		var locked bool
		err = tx.QueryRowContext(ctx, `SELECT pg_try_advisory_xact_lock($1)`, key).Scan(&locked)
		if locked {
			if _, err = tx.ExecContext(ctx, `SET LOCAL idle_in_transaction_session_timeout = 0`); err == nil {
				return tx, nil
			}
		}
		if err := errors.Join(err, tx.Rollback()); err != nil {
			return nil, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-timeout:
			return nil, fmt.Errorf("another process has held it for %s", MigrationTimeout)
		case <-time.After(lockRetry):
		}
	}
}
