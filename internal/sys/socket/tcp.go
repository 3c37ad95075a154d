package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

// LimitUnsent makes the writes to a TCP connection keep pace with its peer, on Linux. By default the
// kernel accepts megabytes, and then blocks until a third of them are gone. A write to a slow peer
// could thus time out although the peer never stops reading.
func LimitUnsent(c net.Conn) { control(c, limitUnsent) }

// AllowUnsent reverses LimitUnsent. A bulk transfer then needs far fewer system calls and wake-ups, but
// the caller must measure its progress itself.
func AllowUnsent(c net.Conn) { control(c, allowUnsent) }

// WriteAhead queues as much of p as fits without waiting, and returns its length. The kernel holds it
// back until the next write, so that both share a packet. It queues nothing except on Linux.
func WriteAhead(c net.Conn, p []byte) (n int) {
	control(c, func(fd uintptr) { n = writeAhead(fd, p) })
	return n
}

// RoundTrip returns the shortest round trip that the kernel has measured for c, or 0 if that is unknown.
func RoundTrip(c net.Conn) (d time.Duration) {
	if simulated, ok := c.(interface{ RoundTrip() time.Duration }); ok {
		return simulated.RoundTrip()
	}
	control(c, func(fd uintptr) { d = roundTrip(fd) })
	return d
}

// HasInput reports whether a read from c would return at once. It is false where that is unknown.
func HasInput(c net.Conn) (has bool) {
	control(c, func(fd uintptr) { has = !Quiet(fd) })
	return has
}

// control calls f if c is an open socket.
func control(c net.Conn, f func(fd uintptr)) {
	s, ok := c.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := s.SyscallConn(); err == nil {
		_ = raw.Control(f)
	}
}

// SendFile writes n bytes of f, from offset on, to c. It writes fewer only with an error or if the file
// ends. On Linux it leaves the position of f alone, so concurrent calls can share a file.
func SendFile(c net.Conn, f *os.File, offset, n int64) (sent int64, err error) {
	sent, err = sendFile(c, f, offset, n)
	if !errors.Is(err, errors.ErrUnsupported) {
		return sent, err
	}
	copied, err := io.Copy(c, io.NewSectionReader(f, offset+sent, n-sent))
	return sent + copied, err
}
