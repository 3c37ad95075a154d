package http1

import (
	"net"
	"time"
)

// Gone reports whether Attend, a body read or a response write found the connection closed or
// half-closed by the client.
func (c *Conn) Gone() bool { return c.gone.Load() }

// OnLeave registers f to be called once when the client disconnects, or immediately if it already
// has. A nil f clears the registration. f may run on another goroutine, even after a concurrent
// OnLeave(nil) returns.
func (c *Conn) OnLeave(f *func()) {
	c.leave.Store(f)
	if f != nil && c.gone.Load() && c.leave.CompareAndSwap(f, nil) {
		(*f)()
	}
}

// Attend watches for client disconnection until the handler returns. If the request has a body,
// watching starts after it is fully read. Data that arrives is buffered for the next request. Call
// Attend only before blocking, because the background read adds about a tenth to the cost of a
// request.
func (c *Conn) Attend() {
	c.attend.Lock()
	defer c.attend.Unlock()
	c.wanted = true
	if c.body.ended.Load() {
		c.listen()
	}
}

// bodyEnded records that the body is fully read and starts the background read if Attend requested
// it.
func (c *Conn) bodyEnded() {
	c.body.ended.Store(true)
	c.attend.Lock()
	defer c.attend.Unlock()
	if c.wanted {
		c.listen()
	}
}

// listen starts a background read to detect disconnection. If the buffer is full, the client is
// assumed to be connected. c.attend must be held.
func (c *Conn) listen() {
	if c.reading != nil || c.gone.Load() || c.taken {
		return
	}
	if c.start == c.end {
		c.start, c.end = 0, 0
	}
	if c.end == len(c.in) {
		return
	}
	done := make(chan struct{})
	c.reading = done
	go func() {
		defer close(done)
		n, err := c.nc.Read(c.in[c.end:])
		if c.end += n; err != nil {
			c.lost(err)
		}
	}()
}

// unattend stops the background read started by Attend.
func (c *Conn) unattend() {
	c.attend.Lock()
	defer c.attend.Unlock()
	c.wanted = false
	c.leave.Store(nil)
	if c.reading == nil {
		return
	}
	c.nc.SetReadDeadline(time.Unix(1, 0)) //nolint:errcheck // a closed connection has no read to interrupt
	<-c.reading
	c.reading = nil
	if !c.broken.Load() {
		c.nc.SetReadDeadline(time.Time{}) //nolint:errcheck // the next read reports the error
	}
}

// lost marks the client as disconnected after an I/O error other than a timeout.
func (c *Conn) lost(err error) {
	if t, ok := err.(net.Error); ok && t.Timeout() {
		return
	}
	c.gone.Store(true)
	if leave := c.leave.Swap(nil); leave != nil {
		(*leave)()
	}
}
