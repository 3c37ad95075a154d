//go:build unix

package originclient

import "syscall"

// peek sets c.alive if the socket is open and has no pending data.
func (c *conn) peek(fd uintptr) {
	for {
		_, _, err := syscall.Recvfrom(int(fd), c.peekBuf[:], syscall.MSG_PEEK)
		if err != syscall.EINTR {
			c.alive = err == syscall.EAGAIN // the socket is non-blocking
			return
		}
	}
}
