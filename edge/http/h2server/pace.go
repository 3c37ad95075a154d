package h2server

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/socket"
)

const (
	// writeTime is how long one write should keep the link busy. A shorter time lets an urgent
	// response through sooner, but takes more system calls.
	writeTime = 8 * time.Millisecond
	// smallestWrite applies to the slowest links, and until the rate is known.
	smallestWrite = 2 << 10
)

// pace keeps the queued output short, because nothing can overtake a frame once it is queued.
//
// Without it, the output buffer, the write in progress and the kernel hold about 250 KiB, which
// takes 400 ms at 5 Mbit/s. With it, each write on that link has 5 kB, and the next one waits
// until the kernel has less than that left to send. From 66 Mbit/s, writes have their full size
// and nothing waits. Nor does anything on a connection whose client sends no priorities.
type pace struct {
	size atomic.Int32 // of a write; 0 until the client sends a priority
	// Only the flusher uses these.
	unsentLimit int32         // 0 while the socket has its original limit
	measureAt   time.Duration // when the rate is next read
}

func (p *pace) enable() { p.size.CompareAndSwap(0, smallestWrite) }

// writeSize returns how far DATA frames may fill the output buffer.
func (p *pace) writeSize() int {
	if size := p.size.Load(); size != 0 {
		return int(size)
	}
	return outputSize
}

// afterWrite waits until conn needs more data. n is the length of the write, which began at now.
func (p *pace) afterWrite(conn net.Conn, n int, now time.Duration) {
	// Small responses build no queue, and so need no further system call.
	if p.size.Load() == 0 || n < smallestWrite-frameHeaderSize {
		return
	}
	if wrapper, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = wrapper.NetConn()
	}
	if now >= p.measureAt {
		p.measureAt = now + writeTime
		p.resize(conn)
	}
	if p.writeSize() < outputSize {
		socket.AwaitWritable(conn)
	}
}

// resize adapts the size of writes and the kernel's queue to the rate of conn.
func (p *pace) resize(conn net.Conn) {
	size := int64(outputSize) // if the system does not report the rate
	if rate := socket.SendRate(conn); rate > 0 {
		size = min(size, rate/int64(time.Second/writeTime))
		size = max(size, smallestWrite)
	}
	p.size.Store(int32(size))
	// A socket becomes writable at half of its limit.
	if limit := int32(2 * size); limit != p.unsentLimit {
		p.unsentLimit = limit
		socket.LimitUnsentTo(conn, int(limit))
	}
}
