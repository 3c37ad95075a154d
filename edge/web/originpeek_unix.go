//go:build unix

package web

import "syscall"

// peek sets c.calm if the socket is open and has no pending data.
func (c *originConn) peek(fd uintptr) {
	for {
		_, _, err := syscall.Recvfrom(int(fd), c.octet[:], syscall.MSG_PEEK)
		if err != syscall.EINTR {
			c.calm = err == syscall.EAGAIN // the socket is non-blocking
			return
		}
	}
}
