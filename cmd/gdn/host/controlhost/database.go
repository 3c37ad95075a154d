package controlhost

import (
	"context"
	"errors"
	"os"
	"strings"

	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/controlplane/store"
)

// openDatabase opens the database of a control plane that is starting. It migrates the schema if
// cfg.Migrate is set or the database is SQLite.
func openDatabase(ctx context.Context, cfg ControlConfig) (*store.DB, error) {
	path, isSQLite := strings.CutPrefix(cfg.DatabaseURL, "sqlite:")
	switch {
	case isSQLite:
		if db, err := openCurrentSQLite(ctx, path); err == nil {
			return db, nil
		}
		// The migration removes the cause of that failure, or reports it. Waiting for a takeover of the
		// lease would prolong the outage of a standalone server.
		if err := migrateAlone(ctx, cfg.DatabaseURL, 0); err != nil {
			return nil, err
		}
	case cfg.Migrate:
		if err := MigrateAlone(ctx, cfg.DatabaseURL); err != nil {
			return nil, err
		}
	}
	return store.Open(ctx, cfg.DatabaseURL, store.RequirePrimary())
}

// openCurrentSQLite opens a database whose control plane schema is current, and does the rest of
// Migrate on the connections that stay open. Each new connection would parse the whole schema.
func openCurrentSQLite(ctx context.Context, path string) (*store.DB, error) {
	// SQLite would open a write-protected file without an error, and fail each write later.
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	if err := file.Close(); err != nil {
		return nil, err
	}
	db, err := store.Open(ctx, "sqlite:"+path)
	if err != nil {
		return nil, err
	}
	if err := db.Tables().Migrations.Resume(ctx); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	writer, _ := db.Pools()
	if err := sqlstore.Migrate(ctx, writer, sqlstore.SQLite); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}
