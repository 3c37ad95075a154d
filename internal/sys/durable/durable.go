// Package durable provides crash-safe file writes. A replaced file has either its old or its new
// content. [Lines] appends lines and repairs incomplete ones.
//
// To replace a file, the package writes a temporary file, syncs it, renames it over the target and
// syncs the directory. Callers must treat an error in any step as a failed write. A failed fsync is
// never retried on the same file: the kernel may have dropped the unwritten pages, so a retry could
// succeed without them.
package durable

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// Step identifies a stage of a durable write.
type Step string

// The steps of a write, in order, with the state that a crash after each would leave.
const (
	StepTemp    Step = "temp"     // old content, and a possibly incomplete temporary file
	StepSync    Step = "fsync"    // old content; the temporary file is complete on disk
	StepRename  Step = "rename"   // new content, which a power failure could still undo
	StepSyncDir Step = "fsyncdir" // new content, permanently
)

// tempPrefix marks temporary files so that sweep can find them.
const tempPrefix = ".tmp-"

// ErrLocked means that another process holds the lock on a directory or file.
var ErrLocked = errors.New("is in use by another process")

// Dir is a directory whose files are written durably. The zero Dir is not usable; see Open.
type Dir struct {
	path string
	lock *os.File
	// after is the test hook set by AfterStep. Returning an error stops the write at that step.
	after func(name string, s Step) error
}

// Open creates the directory (mode 0700) if needed, locks it and removes temporary files left by a
// crash. It returns ErrLocked if another process or Dir holds the lock. The lock is released by
// Close or when the process exits.
func Open(path string) (*Dir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("create directory: %w", err)
	}
	lock, err := os.OpenFile(filepath.Join(path, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open lock: %w", err)
	}
	if err := tryLock(lock); err != nil {
		_ = lock.Close()
		if errors.Is(err, ErrLocked) {
			return nil, fmt.Errorf("directory %s %w", path, ErrLocked)
		}
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	d := &Dir{path: path, lock: lock}
	if err := d.sweep(); err != nil {
		_ = lock.Close()
		return nil, err
	}
	return d, nil
}

// Sub returns a subdirectory of d, which need not exist yet. It shares d's lock and must not be
// closed.
func Sub(d *Dir, name string) *Dir { return &Dir{path: filepath.Join(d.path, name), after: d.after} }

// Prepare durably creates a directory that Sub returned, if needed, and removes temporary files left
// by a crash.
func Prepare(sub *Dir) error {
	if err := os.MkdirAll(sub.path, 0o700); err != nil {
		return fmt.Errorf("create directory: %w", err)
	}
	return errors.Join(sub.sweep(), syncDir(filepath.Dir(sub.path)))
}

// AfterStep registers f to run after each [Step] of a write, for crash tests. Call it before any
// write.
func (d *Dir) AfterStep(f func(name string, s Step) error) { d.after = f }

// Path returns the directory's path.
func (d *Dir) Path() string { return d.path }

// Close releases the lock.
func (d *Dir) Close() error {
	unlock(d.lock)
	return d.lock.Close()
}

// Sync syncs the directory. This persists renames made by a process that crashed before syncing.
func (d *Dir) Sync() error { return syncDir(d.path) }

func (d *Dir) sweep() error {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return fmt.Errorf("read directory: %w", err)
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), tempPrefix) {
			if err := os.Remove(filepath.Join(d.path, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("remove temporary file: %w", err)
			}
		}
	}
	return nil
}

// Write atomically replaces the named file with the concatenated parts, using mode 0600. On success
// the new content is on disk. On error the old content remains, except that either version may
// survive a failed directory sync.
func (d *Dir) Write(name string, parts ...[]byte) (err error) {
	return writeFile(d.path, name, 0o600, os.Rename, d.after, writeParts(parts...))
}

// WriteFile writes a file durably without locking. Use it for files that a single process writes
// once.
func WriteFile(path string, data []byte, mode fs.FileMode) error {
	return writeFile(filepath.Dir(path), filepath.Base(path), mode, os.Rename, nil, writeParts(data))
}

// CreateFile durably creates a file. If the file exists, it is left unchanged and the error is
// fs.ErrExist.
func CreateFile(path string, data []byte, mode fs.FileMode) error {
	return CreateFileFrom(path, mode, writeParts(data))
}

// CreateFileFrom is like CreateFile, for content that write produces.
func CreateFileFrom(path string, mode fs.FileMode, write func(io.Writer) error) error {
	return writeFile(filepath.Dir(path), filepath.Base(path), mode, func(temp, path string) error {
		// Unlike a rename, a link never replaces.
		if err := os.Link(temp, path); err != nil {
			return err
		}
		return os.Remove(temp)
	}, nil, write)
}

// Rename durably moves a file that is already on disk.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return syncDir(filepath.Dir(to))
}

func writeParts(parts ...[]byte) func(io.Writer) error {
	return func(w io.Writer) error {
		for _, p := range parts {
			if _, err := w.Write(p); err != nil {
				return err
			}
		}
		return nil
	}
}

func writeFile(dir, name string, mode fs.FileMode, place func(temp, path string) error, after func(string, Step) error, write func(io.Writer) error) (err error) {
	if name == "" || name != filepath.Base(name) || strings.HasPrefix(name, ".") {
		return fmt.Errorf("write %q: not a plain file name; it must not be empty, include a directory or start with a dot", name)
	}
	done := func(s Step) error {
		if after == nil {
			return nil
		}
		return after(name, s)
	}
	f, err := os.CreateTemp(dir, tempPrefix+name+"-")
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	temp := f.Name()
	defer func() {
		if err != nil {
			_ = f.Close()
			_ = os.Remove(temp)
			err = fmt.Errorf("write %s: %w", name, err)
		}
	}()
	if err := f.Chmod(mode); err != nil {
		return err
	}
	if err := write(f); err != nil {
		return err
	}
	if err := done(StepTemp); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if err := done(StepSync); err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	if err := place(temp, filepath.Join(dir, name)); err != nil {
		return err
	}
	if err := done(StepRename); err != nil {
		return err
	}
	if err := syncDir(dir); err != nil {
		return err
	}
	return done(StepSyncDir)
}

func syncDir(path string) error {
	if runtime.GOOS == "windows" {
		return nil // Windows cannot sync a directory that is open for reading
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// Read returns the content of a file of at most limit bytes. The error is fs.ErrNotExist if the
// file is missing.
func (d *Dir) Read(name string, limit int64) ([]byte, error) {
	f, err := os.Open(filepath.Join(d.path, name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > limit {
		return nil, fmt.Errorf("read %s: %d bytes, more than the %d allowed", name, info.Size(), limit)
	}
	data := make([]byte, info.Size())
	if _, err := io.ReadFull(f, data); err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return data, nil
}

// Remove deletes a file if it exists. The removal is not synced, so callers must tolerate the file
// reappearing after a power failure.
func (d *Dir) Remove(name string) error {
	err := os.Remove(filepath.Join(d.path, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Names returns the sorted names of the directory's regular files, excluding the lock file.
func (d *Dir) Names() ([]string, error) {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if e.Name() != "lock" && e.Type().IsRegular() {
			names = append(names, e.Name())
		}
	}
	return names, nil
}
