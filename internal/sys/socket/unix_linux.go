package socket

import (
	"net"
	"os"
	"syscall"
)

// ConnectUnix connects to the Unix socket at path without waiting, so it fails if the backlog is full.
// It needs fewer system calls than net.Dial, because it does not look up the connection's addresses.
func ConnectUnix(path string) (net.Conn, error) {
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	if err := syscall.Connect(fd, &syscall.SockaddrUnix{Name: path}); err != nil {
		syscall.Close(fd)
		return nil, os.NewSyscallError("connect", err)
	}
	return unixConn{os.NewFile(uintptr(fd), "socket")}, nil
}

type unixConn struct{ *os.File }

var unnamed = &net.UnixAddr{Net: "unix"}

func (unixConn) LocalAddr() net.Addr  { return unnamed }
func (unixConn) RemoteAddr() net.Addr { return unnamed }
