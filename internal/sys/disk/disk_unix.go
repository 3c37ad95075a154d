//go:build linux || darwin

package disk

import "syscall"

// Free returns the bytes that an unprivileged process can still write in dir.
func Free(dir string) (bytes int64, ok bool) {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil || s.Blocks == 0 {
		return 0, false
	}
	return int64(s.Bavail) * int64(s.Bsize), true
}

// Same reports whether two paths are known to be on one file system.
func Same(a, b string) bool {
	var ofA, ofB syscall.Stat_t
	return syscall.Stat(a, &ofA) == nil && syscall.Stat(b, &ofB) == nil && ofA.Dev == ofB.Dev
}

// OwnedByOther reports whether path is known to belong to another user than this process.
func OwnedByOther(path string) bool {
	var s syscall.Stat_t
	return syscall.Stat(path, &s) == nil && int(s.Uid) != syscall.Geteuid()
}

// Shared reports whether path is known to give its group or others any permission.
func Shared(path string) bool {
	var s syscall.Stat_t
	return syscall.Stat(path, &s) == nil && s.Mode&0o077 != 0
}
