//go:build linux || darwin

package spool

import "syscall"

// freeSpace returns the bytes that an unprivileged process can still write in dir.
func freeSpace(dir string) (bytes int64, ok bool) {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil || s.Blocks == 0 {
		return 0, false
	}
	return int64(s.Bavail) * int64(s.Bsize), true
}
