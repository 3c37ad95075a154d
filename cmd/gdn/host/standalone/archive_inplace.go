package standalone

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/datadir"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
)

// ErrHasDatabase means that a restore's directory holds a server with a database. It matches
// ErrNotEmpty.
var ErrHasDatabase = fmt.Errorf("%w", ErrNotEmpty)

// restoreInPlace gives the server in dir the database of its own archive. Its keys, settings and node
// stay, since they are newer. It takes no lock, so that the node can go on serving.
func restoreInPlace(ctx context.Context, archive, dir string, known []string) (err error) {
	database := filepath.Join(dir, datadir.DatabaseFile)
	// SQLite would apply the old database's log to the new one.
	if datadir.HasContent(database) || datadir.HasContent(database+"-wal") {
		return fmt.Errorf("%s %w", dir, ErrHasDatabase)
	}
	staging, err := os.MkdirTemp(dir, stagingDir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(staging)) }()
	if err := extract(ctx, archive, staging); err != nil {
		return fmt.Errorf("read the archive %s: %w", archive, err)
	}
	if _, _, err := prepareRestored(ctx, staging, dir, known); err != nil {
		return fmt.Errorf("check the archive %s: %w", archive, err)
	}
	archived, err := datadir.ReadSecrets(staging)
	if err != nil {
		return err
	}
	own, err := datadir.ReadSecrets(dir)
	if err != nil {
		return err
	}
	if archived.SigningKey != own.SigningKey {
		return fmt.Errorf("%s %w, and holds another server than the archive", dir, ErrNotEmpty)
	}
	return durable.Rename(filepath.Join(staging, datadir.DatabaseFile), database)
}
