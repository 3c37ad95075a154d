package standalone

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/datadir"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
)

// An archive is a gzipped tar file with the secrets, the settings, the database, and a copy of each
// input file that the settings name. The node's state is omitted, because the database restores it.

const (
	// maxArchivedFile limits every entry except the database.
	maxArchivedFile = 4 << 20
	// stagingDir holds the files of a restore until all of them are verified.
	stagingDir = ".restore"
	gzipMagic  = "\x1f\x8b"
)

// ErrNotEmpty means that a restore's directory contains files.
var ErrNotEmpty = errors.New("is not empty")

// copyName is the name in an archive of the file that a setting names.
func copyName(setting string) string {
	return strings.ToLower(strings.TrimPrefix(setting, "GUARDYN_")) + ".copy"
}

// Backup writes an archive of the server that has these settings to a new file with mode 0600. The
// server can keep running. The error is fs.ErrExist if path exists, and a failure leaves no file.
func Backup(ctx context.Context, s *Settings, path string) (err error) {
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("%s: %w", path, fs.ErrExist)
	}
	if _, err := datadir.ReadSecrets(s.dir); err != nil {
		return err
	}
	temp, err := os.MkdirTemp(filepath.Dir(path), ".gdn-backup-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	if err := store.Backup(ctx, datadir.DatabaseURL(s.dir), filepath.Join(temp, datadir.DatabaseFile)); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(temp, SettingsFile), s.text(), 0o600); err != nil {
		return err
	}
	sources := [][2]string{
		{datadir.SecretsFile, filepath.Join(s.dir, datadir.SecretsFile)},
		{SettingsFile, filepath.Join(temp, SettingsFile)},
		{datadir.DatabaseFile, filepath.Join(temp, datadir.DatabaseFile)},
	}
	values := s.Values()
	for _, name := range inputFileSettings {
		if namesInputFile(name, values[name]) {
			sources = append(sources, [2]string{copyName(name), values[name]})
		}
	}
	return durable.CreateFileFrom(path, 0o600, func(w io.Writer) error {
		zipped := gzip.NewWriter(w)
		archive := tar.NewWriter(zipped)
		for _, source := range sources {
			if err := errors.Join(ctx.Err(), addFile(archive, source[0], source[1])); err != nil {
				return err
			}
		}
		return errors.Join(archive.Close(), zipped.Close())
	})
}

func addFile(archive *tar.Writer, name, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	header := &tar.Header{Typeflag: tar.TypeReg, Name: name, Size: info.Size(), Mode: 0o600, ModTime: info.ModTime()}
	if err := checkEntry(header); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	_, err = io.Copy(archive, f)
	return err
}

// checkEntry accepts only the regular files that Backup writes, so no name can leave the directory.
func checkEntry(h *tar.Header) error {
	known := slices.Contains([]string{datadir.SecretsFile, SettingsFile, datadir.DatabaseFile}, h.Name) ||
		slices.ContainsFunc(inputFileSettings, func(setting string) bool { return h.Name == copyName(setting) })
	switch {
	case !known || h.Typeflag != tar.TypeReg:
		return fmt.Errorf("unexpected entry %.100q", h.Name)
	case h.Name != datadir.DatabaseFile && h.Size > maxArchivedFile:
		return fmt.Errorf("%s is larger than 4 MiB", h.Name)
	}
	return nil
}

// IsArchive reports whether the file at path starts like an archive rather than a database backup.
func IsArchive(path string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, int64(len(gzipMagic))))
	return string(head) == gzipMagic, err
}

// Restore turns an archive into the data directory dir, which must be missing or empty, or hold
// the same server without its database. A node's state in dir is kept. Restore verifies everything
// first, and a failure leaves dir as it was. known lists the valid settings.
//
// A setting whose file is missing on this machine is pointed at the archive's copy. Restore returns
// the names of those settings.
func Restore(ctx context.Context, archive, dir string, known []string) (redirected []string, err error) {
	if datadir.Exists(dir) {
		return nil, restoreInPlace(ctx, archive, dir, known)
	}
	entries, err := os.ReadDir(dir)
	created := errors.Is(err, fs.ErrNotExist)
	if err != nil && !created {
		return nil, err
	}
	for _, e := range entries {
		// The directory may be a new file system, or hold the remains of an interrupted restore.
		if !slices.Contains([]string{"lost+found", "lock", stagingDir, nodeDir, defaultBackupDir}, e.Name()) {
			return nil, fmt.Errorf("%s %w", dir, ErrNotEmpty)
		}
	}
	locked, err := durable.Open(dir)
	if err != nil {
		return nil, err
	}
	staging := filepath.Join(dir, stagingDir)
	defer func() {
		err = errors.Join(err, os.RemoveAll(staging), locked.Remove("lock"), locked.Close())
		if err != nil && created {
			_ = os.Remove(dir) // fails if another process has used it
		}
	}()
	if err := errors.Join(os.RemoveAll(staging), os.Mkdir(staging, 0o700)); err != nil {
		return nil, err
	}
	if err := extract(ctx, archive, staging); err != nil {
		return nil, fmt.Errorf("read the archive %s: %w", archive, err)
	}
	names, redirected, err := prepareRestored(ctx, staging, dir, known)
	if err != nil {
		return nil, fmt.Errorf("check the archive %s: %w", archive, err)
	}
	return redirected, moveAll(locked, staging, names)
}

// extract writes the entries of an archive into dir, and verifies the archive's checksum.
func extract(ctx context.Context, path, dir string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	zipped, err := gzip.NewReader(f)
	if err != nil {
		return err
	}
	for archive := tar.NewReader(zipped); ctx.Err() == nil; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			// The checksum follows the tar file's padding.
			if _, err = io.CopyN(io.Discard, zipped, maxArchivedFile); err == nil {
				return errors.New("unexpected data after the last entry")
			} else if errors.Is(err, io.EOF) {
				return nil
			}
		}
		if err == nil {
			err = checkEntry(header)
		}
		if err == nil {
			err = durable.CreateFileFrom(filepath.Join(dir, header.Name), 0o600, func(w io.Writer) error {
				_, err := io.Copy(w, archive)
				return err
			})
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// prepareRestored verifies the extracted files in staging, and adapts them to this build and to dir.
// It returns the files to move there, with the secrets last, because they mark a complete server.
func prepareRestored(ctx context.Context, staging, dir string, known []string) (names, redirected []string, err error) {
	names = []string{SettingsFile, datadir.DatabaseFile, datadir.SecretsFile}
	for _, name := range names {
		if !exists(filepath.Join(staging, name)) {
			return nil, nil, fmt.Errorf("%s is missing", name)
		}
	}
	if _, err := datadir.ReadSecrets(staging); err != nil {
		return nil, nil, err
	}
	s, err := ReadSettings(staging, known)
	if err != nil {
		return nil, nil, err
	}
	values := (&Settings{dir: dir, lines: s.lines}).Values()
	for _, name := range inputFileSettings {
		if namesInputFile(name, values[name]) && !exists(values[name]) && exists(filepath.Join(staging, copyName(name))) {
			s.set(name, copyName(name))
			names, redirected = slices.Insert(names, 0, copyName(name)), append(redirected, name)
		}
	}
	database, backup := filepath.Join(staging, datadir.DatabaseFile), filepath.Join(staging, "database.backup")
	if err := errors.Join(s.Save(), os.Rename(database, backup)); err != nil {
		return nil, nil, err
	}
	if err := store.Restore(ctx, datadir.DatabaseURL(staging), backup); err != nil {
		return nil, nil, err
	}
	return names, redirected, controlhost.Migrate(ctx, datadir.DatabaseURL(staging))
}

// moveAll moves all of the named files from staging into dir, or none. It never replaces a file.
func moveAll(dir *durable.Dir, staging string, names []string) error {
	for i, name := range names {
		err := os.Link(filepath.Join(staging, name), filepath.Join(dir.Path(), name))
		if err == nil {
			i, err = i+1, dir.Sync()
		}
		if err != nil {
			for _, moved := range names[:i] {
				err = errors.Join(err, dir.Remove(moved))
			}
			return err
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// RestoreDatabase loads only the database of an archive into the database at rawURL.
func RestoreDatabase(ctx context.Context, rawURL, archive string) (err error) {
	dir, err := os.MkdirTemp("", "gdn-restore-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := extract(ctx, archive, dir); err != nil {
		return fmt.Errorf("read the archive %s: %w; if it is a database backup, decompress it first", archive, err)
	}
	if !exists(filepath.Join(dir, datadir.DatabaseFile)) {
		return fmt.Errorf("check the archive %s: %s is missing", archive, datadir.DatabaseFile)
	}
	return store.Restore(ctx, rawURL, filepath.Join(dir, datadir.DatabaseFile))
}
