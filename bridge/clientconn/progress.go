package clientconn

import (
	"net"
	"sync/atomic"
	"time"
)

// This file helps sessions tell a slow link from a dead one.
//
// A connection makes progress while it receives anything. Socket buffers and proxies hide how far
// an upload has come, so a session extends its timeout by the Allowance for the bytes that must
// arrive before the next response.

// slowestUpload is the lowest supported link speed, in bytes a second.
const slowestUpload = 1000

// Allowance returns how long an upload of the given size may take.
func Allowance(bytes int) time.Duration { return time.Duration(bytes) * (time.Second / slowestUpload) }

// Dialer returns a dialer whose connections fail, on Linux, once the peer's TCP stack stops
// accepting data. A timeout of 0 leaves the dial to its context.
func Dialer(timeout time.Duration) *net.Dialer {
	return &net.Dialer{Timeout: timeout, Control: limitUnacknowledged}
}

// Conn is a connection that notes when it receives data.
type Conn struct {
	net.Conn
	received atomic.Bool
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Store(true)
	return n, err
}

// Received reports whether a Read has returned since the previous call.
func (c *Conn) Received() bool { return c.received.Swap(false) }
