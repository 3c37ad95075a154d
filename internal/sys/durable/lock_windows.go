package durable

import (
	"errors"
	"os"

	"golang.org/x/sys/windows"
)

// Lock waits for an exclusive lock on a file. Closing f releases it. Windows cannot lock a
// directory.
func Lock(f *os.File) error { return lockFile(f, 0) }

// tryLock is like Lock, but returns ErrLocked instead of waiting.
func tryLock(f *os.File) error { return lockFile(f, windows.LOCKFILE_FAIL_IMMEDIATELY) }

func lockFile(f *os.File, flags uint32) error {
	// Windows locks also block readers, so lock a byte far beyond the content.
	offset := &windows.Overlapped{OffsetHigh: 1 << 30}
	err := windows.LockFileEx(windows.Handle(f.Fd()), flags|windows.LOCKFILE_EXCLUSIVE_LOCK, 0, 1, 0, offset)
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}

// unlock does nothing, because no child shares the lock and closing the file releases it.
func unlock(*os.File) {}
