package socket

import (
	"cmp"
	"errors"
	"net"
	"os"
	"syscall"
)

// maxSendFile fits in an int on every platform.
const maxSendFile = 1 << 30

// sendFile returns errors.ErrUnsupported if the rest must be copied. Package net would use the position
// of f, which takes another system call to reset.
func sendFile(c net.Conn, f *os.File, offset, n int64) (int64, error) {
	s, ok := c.(syscall.Conn)
	if !ok {
		return 0, errors.ErrUnsupported
	}
	dst, dstErr := s.SyscallConn()
	src, srcErr := f.SyscallConn()
	if err := cmp.Or(dstErr, srcErr); err != nil {
		return 0, err
	}
	t := &fileTransfer{offset: offset, end: offset + n}
	srcErr = src.Control(func(fd uintptr) {
		t.file = int(fd)
		dstErr = dst.Write(t.send)
	})
	return t.offset - offset, cmp.Or(srcErr, dstErr, t.err)
}

// fileTransfer holds the arguments and results of sendfile(2).
type fileTransfer struct {
	file        int
	offset, end int64
	err         error
}

// send returns false if the socket is full.
func (t *fileTransfer) send(socket uintptr) (done bool) {
	for t.offset < t.end {
		n, err := syscall.Sendfile(int(socket), t.file, &t.offset, int(min(t.end-t.offset, maxSendFile)))
		switch err {
		case nil:
			if n == 0 { // the file has shrunk
				return true
			}
		case syscall.EINTR:
		case syscall.EAGAIN:
			return false
		case syscall.EINVAL, syscall.ENOSYS: // from some file systems
			t.err = errors.ErrUnsupported
			return true
		default:
			t.err = os.NewSyscallError("sendfile", err)
			return true
		}
	}
	return true
}
