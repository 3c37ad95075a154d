//go:build unix

package durable

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Lock waits for an exclusive lock on a file or directory. Closing f releases it.
func Lock(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX) }

// tryLock is like Lock, but returns ErrLocked instead of waiting. The error matches
// errors.ErrUnsupported if the file system has no locks.
func tryLock(f *os.File) error {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	switch {
	case errors.Is(err, unix.EWOULDBLOCK), errors.Is(err, unix.EINTR):
		return ErrLocked
	case errors.Is(err, unix.ENOLCK):
		return errors.Join(err, errors.ErrUnsupported)
	}
	return err
}

// unlock releases the lock on f at once. Closing f does not while the process starts a child, because
// that shares all open files until it runs its program.
func unlock(f *os.File) {
	_ = unix.Flock(int(f.Fd()), unix.LOCK_UN) // it fails only if f is closed
}
