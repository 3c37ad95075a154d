//go:build unix && (!linux || !(amd64 || arm64) || race)

package socket

import "syscall"

// Quiet reports whether a non-blocking socket is open and has nothing to read.
func Quiet(fd uintptr) bool {
	for {
		if _, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK); err != syscall.EINTR {
			return err == syscall.EAGAIN
		}
	}
}
