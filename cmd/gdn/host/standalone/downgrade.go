package standalone

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/datadir"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// A downgrade returns to the copy from before a migration while the sites are being served. The earlier
// release may know nothing of it. From schema 47 to 45, it goes like this:
//
//  1. gdn migrate --undo restores the copy of 45 as requestedDatabase.
//  2. The server notices that file, and stops its control plane. It renames the database to UndoneDatabase,
//     and the copy to datadir.UnfinishedDatabase. If no server runs, the command does so.
//  3. A build that needs 47 leaves that file alone, and serves its stored snapshot.
//  4. The earlier release takes over the sockets. Like every release, it starts from that file.
const (
	requestedDatabase = "downgrade.db"
	// UndoneDatabase is the database that the last downgrade has set aside.
	UndoneDatabase = "undone.db"

	downgradeTimeout = 2 * time.Minute
	downgradePoll    = 100 * time.Millisecond
)

var (
	// ErrAwaitsDowngrade means that the database has been replaced for an earlier release.
	ErrAwaitsDowngrade = errors.New("the last migration was undone; install the earlier release, or cancel with gdn migrate")
	// ErrNoEarlierCopy means that no archive has an earlier schema than the database.
	ErrNoEarlierCopy = errors.New("there is no copy from before a migration")
)

// Downgrade is the restored copy from before the last migration. The server does not use it until Commit.
type Downgrade struct {
	Archive
	backups           *Backups
	staging, restored string
}

// PrepareDowngrade verifies the newest copy that has an earlier schema. The caller must close the result.
func (b *Backups) PrepareDowngrade(ctx context.Context) (*Downgrade, error) {
	if b.awaitsDowngrade() {
		return nil, ErrAwaitsDowngrade
	}
	if err := b.checkOwner(); err != nil {
		return nil, err
	}
	schema, err := otherSchema(ctx, filepath.Join(b.data, datadir.DatabaseFile))
	if err != nil {
		return nil, err
	}
	all, err := b.list()
	if err != nil {
		return nil, err
	}
	for _, a := range all {
		if a.Schema == 0 || (schema != nil && (a.Schema >= schema.Have || a.Schema > schema.Want)) {
			continue
		}
		d := &Downgrade{Archive: a, backups: b}
		if d.staging, err = os.MkdirTemp(b.data, stagingDir); err != nil {
			return nil, err
		}
		if d.restored, err = unpack(ctx, a.Path, d.staging); err != nil {
			return nil, errors.Join(fmt.Errorf("read the archive %s: %w", a.Path, err), d.Close())
		}
		// An earlier downgrade leaves its copy behind, which has the schema that the database has now.
		if ofCopy, _ := otherSchema(ctx, d.restored); schema != nil || ofCopy != nil {
			return d, nil
		}
		if err := d.Close(); err != nil {
			return nil, err
		}
	}
	return nil, ErrNoEarlierCopy
}

// Close deletes the temporary files.
func (d *Downgrade) Close() error { return os.RemoveAll(d.staging) }

// copiedDatabase returns the path of the archive's database, which Commit leaves in place.
func (d *Downgrade) copiedDatabase() string { return filepath.Join(d.staging, datadir.DatabaseFile) }

// newerDatabase returns the path of the database that the downgrade gives up.
func (d *Downgrade) newerDatabase() string {
	if isCommitted := !exists(d.restored); isCommitted {
		return filepath.Join(d.backups.data, UndoneDatabase)
	}
	return filepath.Join(d.backups.data, datadir.DatabaseFile)
}

// Commit replaces the database. It waits until a running server has stopped its control plane.
func (d *Downgrade) Commit(ctx context.Context) error {
	request := filepath.Join(d.backups.data, requestedDatabase)
	if err := durable.Rename(d.restored, request); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, downgradeTimeout)
	defer cancel()
	var err error
	for err == nil && exists(request) {
		if dir, lockErr := durable.Open(d.backups.data); lockErr == nil {
			err = errors.Join(d.backups.swapDatabases(ctx), dir.Close())
		} else if !wait.Sleep(ctx, downgradePoll) {
			err = fmt.Errorf("the server has not released its database; see its log, or stop it and try again: %w", ctx.Err())
		}
	}
	// A request that remained would take effect at some later start.
	if err != nil && exists(filepath.Join(d.backups.data, datadir.DatabaseFile)) {
		return errors.Join(err, os.Remove(request))
	}
	return err
}

// swapDatabases carries out a requested downgrade, if any. It can be repeated after a crash. The caller
// must hold the lock of the data directory.
func (b *Backups) swapDatabases(ctx context.Context) error {
	request, database := filepath.Join(b.data, requestedDatabase), filepath.Join(b.data, datadir.DatabaseFile)
	if !exists(request) {
		return nil
	}
	if exists(database) {
		// Closing the last connection moves the write-ahead log into the database.
		if _, err := otherSchema(ctx, database); err != nil {
			return err
		}
		if exists(database + "-wal") {
			return fmt.Errorf("%w: %s", errDatabaseInUse, database)
		}
		if err := durable.Rename(database, filepath.Join(b.data, UndoneDatabase)); err != nil {
			return err
		}
	}
	return durable.Rename(request, filepath.Join(b.data, datadir.UnfinishedDatabase))
}

var errDatabaseInUse = errors.New("another program has the database open")

func (b *Backups) awaitsDowngrade() bool {
	has := func(name string) bool { return exists(filepath.Join(b.data, name)) }
	return has(UndoneDatabase) && has(datadir.UnfinishedDatabase) && !has(datadir.DatabaseFile)
}

// followDowngrade returns ErrAwaitsDowngrade if this build would only migrate the restored copy again.
func (b *Backups) followDowngrade(ctx context.Context) error {
	if err := b.swapDatabases(ctx); err != nil || !b.awaitsDowngrade() {
		return err
	}
	schema, err := otherSchema(ctx, filepath.Join(b.data, datadir.UnfinishedDatabase))
	if schema != nil {
		return ErrAwaitsDowngrade
	}
	return err
}

// awaitDowngradeAgain follows a handover in which the earlier release has failed. It may already have
// given the copy its final name, under which this build would migrate it.
func (b *Backups) awaitDowngradeAgain(ctx context.Context) error {
	database := filepath.Join(b.data, datadir.DatabaseFile)
	if !exists(database) || !exists(filepath.Join(b.data, UndoneDatabase)) {
		return nil
	}
	// This also moves the failed process's write-ahead log into the file.
	schema, err := otherSchema(ctx, database)
	if schema == nil {
		return err
	}
	return durable.Rename(database, filepath.Join(b.data, datadir.UnfinishedDatabase))
}

// cancelDowngrade brings back the database that was set aside. A running server then starts its control plane.
func (b *Backups) cancelDowngrade(log *slog.Logger) error {
	if !b.awaitsDowngrade() {
		return nil
	}
	if err := durable.Rename(filepath.Join(b.data, UndoneDatabase), filepath.Join(b.data, datadir.DatabaseFile)); err != nil {
		return err
	}
	log.Info("cancelled the undo of the migration; the database has all its changes again")
	return os.Remove(filepath.Join(b.data, datadir.UnfinishedDatabase))
}
