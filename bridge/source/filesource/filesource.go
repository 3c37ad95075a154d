// Package filesource stores a bridge document in a file that users and other programs may edit or
// replace.
package filesource

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/source"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
)

const (
	// DefaultSettle is how long the file must stay unchanged, or absent, before Read reports its
	// state. The delay avoids reading while an editor is rewriting or replacing the file.
	DefaultSettle = 250 * time.Millisecond
	// maxSettles is the number of consecutive changes after which Read gives up.
	maxSettles = 20
)

// Source is a document stored in a file. Each member has its own file, which may be out of date, so
// Shared returns false. The version comes from the document's version field.
type Source struct {
	path   string
	settle time.Duration

	// last is the last stable state. It has no lock, so a read that waits for the file to settle
	// delays no other call.
	last atomic.Pointer[look]
}

var _ source.Source = (*Source)(nil)

// look is the result of reading the file once.
type look struct {
	body []byte
	gone bool
}

func (l look) equal(m look) bool { return l.gone == m.gone && bytes.Equal(l.body, m.body) }

// New returns a source for the file at path. A zero settle selects DefaultSettle.
func New(path string, settle time.Duration) *Source {
	if settle == 0 {
		settle = DefaultSettle
	}
	return &Source{path: path, settle: settle}
}

// Read returns the file's contents once they have been stable for the settling time. The first
// call, and any call that sees a change, blocks for at least that long. The file counts as missing
// only if its directory is readable and has no such entry.
func (s *Source) Read(ctx context.Context) (source.Stored, error) {
	last := s.last.Load()
	now, err := s.look()
	for n := 0; err == nil && (last == nil || !last.equal(now)); n++ {
		if n == maxSettles {
			return source.Stored{}, fmt.Errorf("%s: the file keeps changing", s.path)
		}
		timer := time.NewTimer(s.settle)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return source.Stored{}, ctx.Err()
		}
		before := now
		last = s.last.Load()
		if now, err = s.look(); err == nil && now.equal(before) {
			s.last.CompareAndSwap(last, &now) // a save since this look has the newer state
			break
		}
	}
	if err != nil {
		return source.Stored{}, err
	}
	return now.stored(s.path)
}

func (l look) stored(path string) (source.Stored, error) {
	if l.gone {
		return source.Stored{}, fmt.Errorf("%s: %w", path, source.ErrMissing)
	}
	version, err := document.VersionOf(l.body)
	if err != nil {
		version = 0 // the caller reports the problem when it parses the document
	}
	return source.Stored{Body: l.body, Version: version}, nil
}

// look reads the file once.
func (s *Source) look() (look, error) {
	f, err := os.Open(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return look{gone: true}, s.reallyGone()
	}
	if err != nil {
		return look{}, err
	}
	defer f.Close()
	body, err := io.ReadAll(io.LimitReader(f, document.MaxBytes+1))
	if err != nil {
		return look{}, fmt.Errorf("read %s: %w", s.path, err)
	}
	return look{body: body}, nil
}

// reallyGone checks why the file could not be opened. It returns nil if the directory is readable
// and the path is not a broken link. A file that has just appeared is left for the next read.
func (s *Source) reallyGone() error {
	dir := filepath.Dir(s.path)
	if _, err := os.ReadDir(dir); err != nil {
		return fmt.Errorf("%s: cannot read its directory: %w", s.path, err)
	}
	info, err := os.Lstat(s.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Mode()&fs.ModeSymlink != 0:
		if _, err := os.Stat(s.path); err != nil {
			return fmt.Errorf("%s: broken symbolic link", s.path)
		}
	}
	return nil
}

// SaveIfVersion implements source.Source. Writes are serialized across all processes on this
// machine.
func (s *Source) SaveIfVersion(ctx context.Context, version uint64, body []byte) (source.Stored, error) {
	return s.SaveAs(ctx, version, version+1, body)
}

// SaveAs implements source.Advancer.
func (s *Source) SaveAs(_ context.Context, version, next uint64, body []byte) (source.Stored, error) {
	return s.write(next, body, func(path string, now look, body []byte) error {
		if now.gone {
			return source.ErrMissing
		}
		have, err := document.VersionOf(now.body)
		if err != nil {
			return fmt.Errorf("cannot read the version of the existing document: replace the file directly: %w", err)
		}
		if have != version {
			return &source.VersionError{Have: have}
		}
		mode := fs.FileMode(0o600)
		if info, err := os.Stat(path); err == nil {
			mode = info.Mode().Perm()
		}
		return durable.WriteFile(path, body, mode)
	})
}

// CreateIfAbsent implements source.Source.
func (s *Source) CreateIfAbsent(_ context.Context, body []byte) (source.Stored, error) {
	return s.write(1, body, func(path string, now look, body []byte) error {
		if !now.gone {
			return source.ErrExists
		}
		err := durable.CreateFile(path, body, 0o600)
		if errors.Is(err, fs.ErrExist) {
			return source.ErrExists
		}
		return err
	})
}

// write sets the version in body and calls put while holding a lock on the directory.
func (s *Source) write(version uint64, body []byte, put func(path string, now look, body []byte) error) (source.Stored, error) {
	body, err := document.WithVersion(body, version)
	if err != nil {
		return source.Stored{}, fmt.Errorf("%s: %w", s.path, err)
	}
	path, err := filepath.EvalSymlinks(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		path, err = s.path, nil
	}
	if err != nil {
		return source.Stored{}, err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return source.Stored{}, err
	}
	defer dir.Close() // also releases the lock
	if err := durable.Lock(dir); err != nil {
		return source.Stored{}, fmt.Errorf("lock %s: %w", dir.Name(), err)
	}
	now, err := s.look()
	if err == nil {
		err = put(path, now, body)
	}
	if err != nil {
		return source.Stored{}, fmt.Errorf("%s: %w", s.path, err)
	}
	s.last.Store(&look{body: body}) // the write was atomic, so no settling is needed
	return source.Stored{Body: body, Version: version}, nil
}

// Shared implements source.Source.
func (*Source) Shared() bool { return false }

// String implements source.Source.
func (s *Source) String() string { return "file:" + s.path }

// Close implements source.Source.
func (*Source) Close() error { return nil }
