package standalone

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/datadir"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/internal/sys/disk"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
)

// migratingFile holds the schema from which an unfinished migration began.
const migratingFile = "migrating"

var (
	errNoCopy      = errors.New("the database is unchanged, because it could not be copied before its migration")
	errNewerSchema = errors.New("or run gdn migrate --undo to return to the copy from before that upgrade")
	// ErrServerRunning means that a server of another schema holds the data directory.
	ErrServerRunning = errors.New("the standalone server is running")
)

// otherSchema returns nil if the database file has this build's schema.
func otherSchema(ctx context.Context, path string) (*store.SchemaError, error) {
	db, err := store.Open(ctx, "sqlite:"+path)
	if other, ok := errors.AsType[*store.SchemaError](err); ok {
		return other, nil
	}
	if err != nil {
		return nil, err
	}
	return nil, db.Close()
}

// migrate brings the database to this build's schema, after copying it.
//
// Each step of a migration is a transaction, so a crash loses nothing, but it can leave a schema that no
// release has. If a migration from 45 to 47 stops at 46, migratingFile makes the next start take no
// second copy. An undo then still returns to 45.
func (b *Backups) migrate(ctx context.Context, dir *durable.Dir, log *slog.Logger) error {
	if err := b.followDowngrade(ctx); err != nil {
		return err
	}
	database, marker := filepath.Join(b.data, datadir.DatabaseFile), filepath.Join(b.data, migratingFile)
	if !datadir.HasContent(database) { // datadir.Open repairs or reports that
		return nil
	}
	schema, err := otherSchema(ctx, database)
	switch {
	case err != nil:
		return err
	case schema == nil:
		_ = os.Remove(marker) // it exists only after a crash that followed the last step
		return nil
	case schema.Have > schema.Want:
		return fmt.Errorf("%w, %w", schema, errNewerSchema)
	}
	text, _ := os.ReadFile(marker) // without it, another copy is the safe choice
	began, err := strconv.ParseInt(string(text), 10, 64)
	if isResumed := err == nil && began < schema.Have; !isResumed && b.dir != "" {
		copied, err := b.take(ctx, schema.Have)
		if err != nil {
			return fmt.Errorf("%w: %w", errNoCopy, err)
		}
		log.Info("copied the database before its migration; gdn migrate --undo returns to it", "archive", copied.Path)
		if err := dir.Write(migratingFile, fmt.Append(nil, schema.Have)); err != nil {
			return err
		}
	}
	if err := controlhost.Migrate(ctx, datadir.DatabaseURL(b.data)); err != nil {
		return err
	}
	log.Info("migrated the database", "from_schema", schema.Have, "to_schema", schema.Want)
	return dir.Remove(migratingFile)
}

// Migrate does for a stopped server what its start would. It also cancels a Downgrade that still waits for
// the earlier release.
func (b *Backups) Migrate(ctx context.Context, log *slog.Logger) error {
	if err := b.cancelDowngrade(log); err != nil {
		return err
	}
	schema, err := otherSchema(ctx, filepath.Join(b.data, datadir.DatabaseFile))
	if schema == nil {
		return err
	}
	if schema.Have > schema.Want {
		return fmt.Errorf("%w, %w", schema, errNewerSchema)
	}
	if err := b.checkOwner(); err != nil {
		return err
	}
	dir, err := durable.Open(b.data)
	if errors.Is(err, durable.ErrLocked) {
		return ErrServerRunning
	}
	if err != nil {
		return err
	}
	defer dir.Close()
	return b.migrate(ctx, dir, log)
}

// checkOwner keeps root from leaving files that the server cannot read.
func (b *Backups) checkOwner() error {
	if disk.OwnedByOther(filepath.Join(b.data, datadir.SecretsFile)) {
		return fmt.Errorf("%s belongs to another user: %w", b.data, fs.ErrPermission)
	}
	return nil
}
