//go:build !unix

package sqlconn

// Without POSIX locks, other users cannot be ruled out.
func (*walIndex) lockedByOthers() bool { return true }

func (*walIndex) deleted() bool { return false }
