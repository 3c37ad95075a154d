//go:build unix

package sqlconn

import "syscall"

// connectionLockOffset is the byte of a WAL index on which each connected process holds a read lock.
const connectionLockOffset = 128

// lockedByOthers reports whether another process may be connected. It takes no lock itself.
func (x *walIndex) lockedByOthers() bool {
	lock := syscall.Flock_t{Type: syscall.F_WRLCK, Start: connectionLockOffset, Len: 1}
	err := syscall.FcntlFlock(x.file.Fd(), syscall.F_GETLK, &lock)
	return err != nil || lock.Type != syscall.F_UNLCK
}

func (x *walIndex) deleted() bool {
	var status syscall.Stat_t
	return syscall.Fstat(int(x.file.Fd()), &status) == nil && status.Nlink == 0
}
