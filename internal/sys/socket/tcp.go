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
func LimitUnsent(c net.Conn) { LimitUnsentTo(c, maxUnsent) }

// maxUnsent is how many bytes the kernel accepts beyond those that the peer has room for.
const maxUnsent = 128 << 10

// LimitUnsentTo is like LimitUnsent, with a limit of n bytes.
func LimitUnsentTo(c net.Conn, n int) {
	control(c, func(fd uintptr) { limitUnsent(fd, n) })
}

// AwaitWritable waits until less than half of that limit is unsent, or c fails, on Linux. A write
// would not wait for that, because the kernel first fills its last segment to as much as 64 KiB.
func AwaitWritable(c net.Conn) {
	if raw := rawConn(c); raw != nil {
		_ = raw.Write(writable) // the next write reports an error
	}
}

// SendRate returns the bytes a second that congestion control allows c, or 0 if that is unknown.
func SendRate(c net.Conn) (rate int64) {
	if simulated, ok := c.(interface{ SendRate() int64 }); ok {
		return simulated.SendRate()
	}
	control(c, func(fd uintptr) { rate = sendRate(fd) })
	return rate
}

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
	if raw := rawConn(c); raw != nil {
		_ = raw.Control(f)
	}
}

// rawConn returns nil unless c is a socket.
func rawConn(c net.Conn) syscall.RawConn {
	s, ok := c.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return nil
	}
	return raw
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
