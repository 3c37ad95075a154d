package durable

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// Limits for Lines.
const (
	// MaxLine is how many bytes are searched for the start of an incomplete last line. A longer
	// line is terminated instead of removed.
	MaxLine = 128 << 20
	// LockPatience is how long an append waits for the file lock.
	LockPatience = 5 * time.Second
	lockPoll     = 5 * time.Millisecond
)

// Lines appends lines to a file that may be shared by several local processes. It is not safe for
// concurrent use.
type Lines struct {
	Path string
	// Mark is the prefix of every line that this writer appends. An incomplete last line without it
	// belongs to another writer and is preserved.
	Mark string
	// Whole reports whether a line is complete except for its newline. It is called only for lines
	// that start with Mark.
	Whole func(line []byte) bool

	placed bool // the directory entry has been synced
}

// Torn describes an incomplete last line left by a crash, power failure or full disk. The zero
// value means that the file was intact.
type Torn struct {
	Size  int64
	Begin string // up to 64 leading bytes
	Cut   bool   // true if removed, false if a newline was added
}

// Mend repairs a last line that has no newline. It removes a partially appended line, or zeros left
// by a power failure. It adds a newline to a complete line or to another writer's line. The error
// is fs.ErrNotExist if the file is missing.
func (l *Lines) Mend(ctx context.Context) (Torn, error) {
	f, regular, err := l.open(ctx, 0)
	if err != nil || !regular {
		return Torn{}, errors.Join(err, closed(f))
	}
	torn, err := l.mend(f)
	if err == nil && torn != (Torn{}) {
		err = f.Sync()
	}
	return torn, errors.Join(err, closed(f))
}

// Append repairs the file like Mend, then appends newline-terminated lines in one write. On success
// they are on disk. If the write fails, Append tries to truncate any partial data.
func (l *Lines) Append(ctx context.Context, lines []byte) (torn Torn, err error) {
	f, regular, err := l.open(ctx, os.O_CREATE)
	if err != nil {
		return Torn{}, errors.Join(err, closed(f))
	}
	defer func() { err = errors.Join(err, closed(f)) }()
	var size int64
	if regular {
		if torn, err = l.mend(f); err != nil {
			return torn, err
		}
		info, err := f.Stat()
		if err != nil {
			return torn, err
		}
		size = info.Size()
	}
	if _, err = f.Write(lines); err == nil {
		err = f.Sync()
	}
	if err != nil {
		// Remove partially written data. Also remove data whose fsync failed: the kernel may have
		// dropped it, and a later fsync would not write it.
		if info, statErr := f.Stat(); regular && statErr == nil && info.Size() > size {
			err = errors.Join(err, f.Truncate(size))
		}
		return torn, err
	}
	if regular && !l.placed {
		path, err := filepath.EvalSymlinks(l.Path)
		if err == nil {
			err = syncDir(filepath.Dir(path))
		}
		if err != nil {
			return torn, err
		}
		l.placed = true
	}
	return torn, nil
}

func closed(f *os.File) error {
	if f == nil {
		return nil
	}
	return f.Close() // also releases the lock
}

// open opens the file and locks it if it is a regular file.
func (l *Lines) open(ctx context.Context, flags int) (f *os.File, regular bool, err error) {
	if f, err = os.OpenFile(l.Path, os.O_RDWR|os.O_APPEND, 0); errors.Is(err, fs.ErrNotExist) && flags != 0 {
		l.placed = false
		f, err = os.OpenFile(l.Path, os.O_RDWR|os.O_APPEND|flags, 0o600)
	}
	if err != nil {
		return nil, false, err
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return f, false, err
	}
	return f, true, lock(ctx, f)
}

// lock waits for an exclusive lock on f. It succeeds without locking if the file system does not
// support locks, as with some network file systems.
func lock(ctx context.Context, f *os.File) error {
	ctx, cancel := context.WithTimeout(ctx, LockPatience)
	defer cancel()
	again := time.NewTicker(lockPoll)
	defer again.Stop()
	for {
		err := tryLock(f)
		switch {
		case err == nil, errors.Is(err, errors.ErrUnsupported):
			return nil
		case !errors.Is(err, ErrLocked):
			return fmt.Errorf("lock %s: %w", f.Name(), err)
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return fmt.Errorf("file %s %w", f.Name(), ErrLocked)
		}
	}
}

func (l *Lines) mend(f *os.File) (Torn, error) {
	info, err := f.Stat()
	if err != nil {
		return Torn{}, err
	}
	size := info.Size()
	at, err := lastLine(f, size)
	if err != nil || at == size {
		return Torn{}, err
	}
	first := make([]byte, min(size-max(at, 0), int64(max(64, len(l.Mark)))))
	if _, err := f.ReadAt(first, max(at, 0)); err != nil {
		return Torn{}, err
	}
	torn := Torn{Size: size - max(at, 0), Begin: string(first[:min(len(first), 64)])}
	marked := bytes.HasPrefix(first, []byte(l.Mark)) || bytes.HasPrefix([]byte(l.Mark), first)
	if at >= 0 && (marked || first[0] == 0) {
		line := make([]byte, size-at)
		if _, err := f.ReadAt(line, at); err != nil {
			return Torn{}, err
		}
		torn.Cut = marked && !l.Whole(line) || len(bytes.Trim(line, "\x00")) == 0
	}
	if torn.Cut {
		err = f.Truncate(at)
	} else {
		_, err = f.Write([]byte{'\n'})
	}
	return torn, err
}

// lastLine returns the offset of an unterminated last line. It returns size if the file ends in a
// newline, or -1 if the line exceeds MaxLine.
func lastLine(f *os.File, size int64) (int64, error) {
	block := make([]byte, 4<<10)
	for end := size; end > 0; {
		begin := max(0, end-int64(len(block)))
		part := block[:end-begin]
		if _, err := f.ReadAt(part, begin); err != nil {
			return 0, err
		}
		if i := bytes.LastIndexByte(part, '\n'); i >= 0 {
			return begin + int64(i) + 1, nil
		}
		if end = begin; size-end > MaxLine {
			return -1, nil
		}
	}
	return 0, nil
}
