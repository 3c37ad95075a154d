package standalone

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/datadir"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/internal/sys/disk"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
)

const (
	// BackupSetting names the directory of a server's own archives, or is BackupsOff.
	BackupSetting = "GUARDYN_BACKUP_DIR"
	// BackupsOff turns those archives off.
	BackupsOff = "off"

	defaultBackupDir = "backups"

	// So many daily archives remain, and so many from before migrations.
	keptDaily      = 5
	keptMigrations = 2

	// Verifying an archive needs room for it and for two copies of the database. minFreeDisk must remain
	// beyond that.
	copiesNeeded = 3
	minFreeDisk  = 64 << 20

	stampFormat = "20060102T150405Z"
)

// Backups are the archives that a server makes of itself.
type Backups struct {
	data   string   // the data directory
	dir    string   // empty if they are turned off
	prefix string   // of this server's files, so that servers can share a directory
	known  []string // the valid settings

	working sync.Mutex // guards workDir
}

// OpenBackups returns the archives of the server in data. setting is the value of BackupSetting.
func OpenBackups(data, setting string, known []string) (*Backups, error) {
	secrets, err := datadir.ReadSecrets(data)
	if err != nil {
		return nil, err
	}
	// A rotation leaves this key in the file.
	b := &Backups{data: data, known: known, prefix: fmt.Sprintf("guardyn-%.4x-", sha256.Sum256([]byte(secrets.SigningKey)))}
	if setting != BackupsOff {
		b.dir = absolute(data, BackupSetting, cmp.Or(setting, defaultBackupDir))
	}
	return b, nil
}

// Archive is one of a server's Backups.
type Archive struct {
	Path   string
	At     time.Time
	Schema int64 // of the database before a migration; 0 for a daily archive
}

func (b *Backups) archive(at time.Time, schema int64) Archive {
	kind := "daily"
	if schema != 0 {
		kind = fmt.Sprint("schema", schema)
	}
	return Archive{filepath.Join(b.dir, b.prefix+at.UTC().Format(stampFormat)+"-"+kind+".tar.gz"), at, schema}
}

var archiveName = regexp.MustCompile(`-(\d{8}T\d{6}Z)-(?:daily|schema(\d{1,9}))\.tar\.gz$`)

// list returns the files that have exactly a name that this server gives, newest first.
func (b *Backups) list() (all []Archive, _ error) {
	entries, err := os.ReadDir(b.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range slices.Backward(entries) {
		parts := archiveName.FindStringSubmatch(e.Name())
		if parts == nil || !e.Type().IsRegular() {
			continue
		}
		// A part that fails to parse yields a different name.
		at, _ := time.Parse(stampFormat, parts[1])
		schema, _ := strconv.ParseInt(parts[2], 10, 64)
		if a := b.archive(at, schema); filepath.Base(a.Path) == e.Name() {
			all = append(all, a)
		}
	}
	return all, err
}

// workDir holds an archive until it is verified. Its name is fixed, so crashes leave at most one behind.
func (b *Backups) workDir() string { return filepath.Join(b.dir, "."+b.prefix+"partial") }

// prepare creates an empty workDir, and checks that the directory can take another archive.
func (b *Backups) prepare() error {
	// A missing parent may be a disk that is not mounted.
	if err := os.Mkdir(b.dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := os.RemoveAll(b.workDir()); err != nil {
		return err
	}
	if err := os.Mkdir(b.workDir(), 0o700); err != nil {
		return err
	}
	if disk.Shared(b.workDir()) {
		return fmt.Errorf("the file system of %s ignores permissions, so other users could read the keys", b.dir)
	}
	needed := int64(minFreeDisk)
	for _, suffix := range []string{"", "-wal"} {
		if info, err := os.Stat(filepath.Join(b.data, datadir.DatabaseFile+suffix)); err == nil {
			needed += copiesNeeded * info.Size()
		}
	}
	if free, known := disk.Free(b.dir); known && free < needed {
		return fmt.Errorf("%s has %d MiB free, and an archive needs %d MiB", b.dir, free>>20, needed>>20+1)
	}
	return nil
}

// take adds an archive, and deletes the old ones of its kind once it has been verified. The caller must
// hold the lock of the data directory.
func (b *Backups) take(ctx context.Context, schema int64) (a Archive, err error) {
	b.working.Lock()
	defer b.working.Unlock()
	defer os.RemoveAll(b.workDir()) // the next attempt reports a failure
	if err := b.prepare(); err != nil {
		return a, err
	}
	settings, err := ReadSettings(b.data, b.known)
	if err != nil {
		return a, err
	}
	a = b.archive(time.Now(), schema)
	unverified := filepath.Join(b.workDir(), "archive")
	if err := Backup(ctx, settings, unverified); err != nil {
		return a, err
	}
	if err := verify(ctx, unverified, b.workDir()); err != nil {
		return a, fmt.Errorf("verify the new archive: %w", err)
	}
	if err := durable.Rename(unverified, a.Path); err != nil {
		return a, err
	}
	return a, b.rotate(a)
}

// unpack extracts an archive into dir, restores its database without migrating it, and returns the path
// of that database.
func unpack(ctx context.Context, archive, dir string) (string, error) {
	if err := extract(ctx, archive, dir); err != nil {
		return "", err
	}
	restored := filepath.Join(dir, "restored.db")
	return restored, store.Restore(ctx, "sqlite:"+restored, filepath.Join(dir, datadir.DatabaseFile))
}

// verify restores an archive into dir, and checks its live version.
func verify(ctx context.Context, archive, dir string) error {
	restored, err := unpack(ctx, archive, dir)
	if err != nil {
		return err
	}
	db, err := store.Open(ctx, "sqlite:"+restored)
	if _, isOlder := errors.AsType[*store.SchemaError](err); isOlder { // only its own release can read the versions
		return nil
	}
	if err != nil {
		return err
	}
	defer db.Close()
	report, err := db.Tables().Archive.Verify(ctx, nil)
	for _, damage := range report.Damaged {
		if damage.Live {
			return damage
		}
	}
	return err
}

// rotate deletes the archives that added replaces. It keeps that one even if the clock was set back.
func (b *Backups) rotate(added Archive) error {
	all, err := b.list()
	isDaily, room := added.Schema == 0, keptMigrations-1
	if isDaily {
		room = keptDaily - 1
	}
	for _, a := range all {
		if a.Path == added.Path || (a.Schema == 0) != isDaily {
			continue
		}
		// Attempts at one migration must not push out the copy from before the previous one.
		isEarlierAttempt := !isDaily && a.Schema == added.Schema
		if room > 0 && !isEarlierAttempt {
			room--
			continue
		}
		err = errors.Join(err, os.Remove(a.Path))
	}
	return err
}
