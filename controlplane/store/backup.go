package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
)

// ErrNotEmpty is returned by Restore if the target database is not empty.
var ErrNotEmpty = errors.New("the database is not empty")

// Magic bytes of the backup formats: a SQLite database file and a pg_dump custom-format archive.
const (
	sqliteMagic   = "SQLite format 3\x00"
	postgresMagic = "PGDMP"
)

// Backup writes a consistent copy of the database at rawURL to a new file that only its owner can
// read. Other processes can continue to use the database. It returns fs.ErrExist if path exists. On
// success the file is complete and synced to disk; on failure no file is left. The schema can be
// that of any release, and is copied unchanged.
func Backup(ctx context.Context, rawURL, path string) error {
	return BackupWithWarnings(ctx, rawURL, path, func(string) {})
}

// BackupWithWarnings is like [Backup], but calls warn if restoring the backup may need newer tools
// than those of the database server.
func BackupWithWarnings(ctx context.Context, rawURL, path string, warn func(message string)) (err error) {
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("%s: %w", path, fs.ErrExist)
	}
	db, err := connect(ctx, rawURL, false)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	switch have, err := db.SchemaVersion(ctx); {
	case err != nil:
		return err
	case have == 0:
		return &SchemaError{Want: db.dialect.schema().Latest()}
	}
	if _, ok := db.dialect.(postgresDialect); ok {
		if err := db.checkDumpTool(ctx, warn); err != nil {
			return err
		}
	}
	return placeFile(path, func(temporary string) error { return db.copyTo(ctx, rawURL, temporary) })
}

// copyTo writes a point-in-time copy of the database to the empty file at path.
func (db *DB) copyTo(ctx context.Context, rawURL, path string) error {
	if _, ok := db.dialect.(postgresDialect); ok {
		return db.dumpPostgres(ctx, rawURL, path)
	}
	// Use the writer connection, because readers cannot write to any file. VACUUM INTO only reads
	// the database, so in WAL mode it does not block other processes.
	if _, err := db.writer.ExecContext(ctx, `VACUUM INTO ?1`, path); err != nil {
		return fmt.Errorf("copy the database: %w", err)
	}
	return nil
}

// Restore loads a file written by Backup into the database at rawURL, which must be of the same
// kind unless it is PostgreSQL. It creates a missing SQLite file, and returns ErrNotEmpty unless the database is empty. On
// error, nothing is restored. Console sessions, links and the codes of invitations are not restored.
//
// The database gets the backup's schema version; call Migrate to upgrade it. A backup from a newer
// schema returns a *SchemaError. A SQLite backup is migrated on its way into PostgreSQL.
func Restore(ctx context.Context, rawURL, path string) error {
	kind, err := backupKind(path)
	if err != nil {
		return err
	}
	scheme, rest, _ := strings.Cut(rawURL, ":")
	switch {
	case scheme == "sqlite" && kind == sqliteMagic:
		return restoreSQLite(ctx, rest, rawURL, path)
	case (scheme == "postgres" || scheme == "postgresql") && kind == postgresMagic:
		return restorePostgres(ctx, rawURL, path)
	case scheme == "sqlite":
		return fmt.Errorf("%s is a backup of PostgreSQL and the database is SQLite; restore it into a PostgreSQL database", path)
	case scheme == "postgres" || scheme == "postgresql":
		return restoreConverted(ctx, rawURL, path)
	}
	return fmt.Errorf("open database: unknown scheme %q: write sqlite:PATH or postgres://USER@HOST/DATABASE", scheme)
}

func backupKind(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	head := make([]byte, len(sqliteMagic))
	n, err := io.ReadFull(f, head)
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, io.EOF) {
		return "", err
	}
	for _, magic := range []string{sqliteMagic, postgresMagic} {
		if strings.HasPrefix(string(head[:n]), magic) {
			return magic, nil
		}
	}
	return "", fmt.Errorf("%s is not a backup: expected a SQLite file or a pg_dump archive", path)
}

// placeFile creates path atomically from a temporary file filled by write. It fails if path exists.
func placeFile(path string, write func(temporary string) error) (err error) {
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, ".gdn-backup-*") // mode 0600
	if err != nil {
		return err
	}
	temporary := f.Name()
	defer func() {
		_ = os.Remove(temporary + "-journal")
		err = errors.Join(err, os.Remove(temporary))
	}()
	if err := f.Close(); err != nil {
		return err
	}
	if err := write(temporary); err != nil {
		return err
	}
	if err := failpoint.Hit(failpoint.FileWritten); err != nil {
		return err
	}
	if err := syncPath(temporary); err != nil {
		return err
	}
	if err := failpoint.Hit(failpoint.FileSynced); err != nil {
		return err
	}
	// A link, unlike a rename, fails when the name is taken.
	if err := os.Link(temporary, path); err != nil {
		return err
	}
	err = failpoint.Hit(failpoint.FileLinked)
	if err == nil {
		err = syncPath(dir)
	}
	if err == nil {
		err = failpoint.Hit(failpoint.FileDone)
	}
	if err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// restoreSQLite copies the backup to a temporary file, checks it and moves it to path.
func restoreSQLite(ctx context.Context, path, rawURL, backup string) error {
	if path == "" {
		return errors.New("open database: sqlite: needs a path, as in sqlite:./guardyn.db")
	}
	empty := false
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		// SQLite would apply the log of a moved or deleted database to the restored one.
		if log, err := os.Stat(path + "-wal"); err == nil && log.Size() > 0 {
			return fmt.Errorf("%s-wal is a write-ahead log left by an earlier database; move it away before restoring: %w",
				path, ErrNotEmpty)
		}
	case err != nil:
		return err
	default:
		if empty, err = emptySQLite(ctx, rawURL, info.Size()); err != nil {
			return err
		}
		if !empty {
			return fmt.Errorf("%s: %w", path, ErrNotEmpty)
		}
	}
	return placeFile(path, func(temporary string) error {
		if err := copyFile(temporary, backup); err != nil {
			return err
		}
		if err := checkSQLite(ctx, temporary); err != nil {
			return fmt.Errorf("%s: %w", backup, err)
		}
		if err := markRestoredSQLite(ctx, temporary); err != nil {
			return err
		}
		if empty {
			// Remove the empty database and its write-ahead log, which must not be applied to the
			// copy.
			for _, suffix := range []string{"", "-wal", "-shm"} {
				if err := os.Remove(path + suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
					return err
				}
			}
			return failpoint.Hit(failpoint.FileCleared)
		}
		return nil
	})
}

// emptySQLite reports whether the database has no tables.
func emptySQLite(ctx context.Context, rawURL string, size int64) (bool, error) {
	if size == 0 {
		return true, nil
	}
	db, err := connect(ctx, rawURL, false)
	if err != nil {
		return false, err
	}
	var tables int
	err = db.reader.QueryRowContext(ctx, `SELECT count(*) FROM sqlite_master`).Scan(&tables)
	return tables == 0, errors.Join(err, db.Close())
}

// checkSQLite checks the integrity and schema version of a SQLite file.
func checkSQLite(ctx context.Context, path string) (err error) {
	name := "file:" + (&url.URL{Path: path}).EscapedPath() + "?" + url.Values{"mode": {"ro"}, "immutable": {"1"}}.Encode()
	pool, err := sql.Open("sqlite", name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, pool.Close()) }()
	var verdict string
	if err := pool.QueryRowContext(ctx, `PRAGMA integrity_check(1)`).Scan(&verdict); err != nil {
		return fmt.Errorf("the backup is damaged: %w", err)
	}
	if verdict != "ok" {
		return fmt.Errorf("the backup is damaged: %s", verdict)
	}
	db := &DB{dialect: sqliteDialect{}, reader: pool, writer: pool}
	return checkRestored(ctx, db)
}

// checkRestored returns an error if the database's schema is missing or newer than this build's.
func checkRestored(ctx context.Context, db *DB) error {
	have, err := db.SchemaVersion(ctx)
	if err != nil {
		return err
	}
	want := db.dialect.schema().Latest()
	switch {
	case have == 0:
		return errors.New("not a backup of a control plane: the expected tables are missing")
	case have > want:
		return &SchemaError{Have: have, Want: want}
	}
	return nil
}

func copyFile(to, from string) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
