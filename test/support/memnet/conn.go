package memnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// conn is one end of a connection.
type conn struct {
	peer       *conn
	addr       netip.AddrPort
	link       *link
	bufferSize int
	changed    *sync.Cond // shared by both ends

	received                    bytes.Buffer
	transit                     transit
	closed, writeClosed         bool
	writing                     bool // keeps concurrent writes from interleaving
	readDeadline, writeDeadline time.Time
}

func newConns(path *link, bufferSize int, from, to netip.AddrPort) (client, server *conn) {
	changed := sync.NewCond(path.changed.L)
	client = &conn{addr: from, link: path, bufferSize: bufferSize, changed: changed}
	server = &conn{addr: to, link: path, bufferSize: bufferSize, changed: changed, peer: client}
	client.peer = server
	return client, server
}

// await blocks until ready returns true. It fails if c is closed or the deadline passes.
func (c *conn) await(deadline *time.Time, ready func() bool) error {
	for {
		wakeAt := c.transit.next()
		switch {
		case c.closed:
			return net.ErrClosed
		case !deadline.IsZero() && !time.Now().Before(*deadline):
			return os.ErrDeadlineExceeded
		case ready():
			return nil
		}
		// Nothing that a blocked call needs can arrive before a cut link is restored.
		changed := c.changed
		if c.link.cut {
			changed = &c.link.changed
		}
		if wakeAt.IsZero() || (!deadline.IsZero() && deadline.Before(wakeAt)) {
			wakeAt = *deadline
		}
		if wakeAt.IsZero() {
			changed.Wait()
			continue
		}
		timer := time.AfterFunc(time.Until(wakeAt), func() { wake(changed) })
		changed.Wait()
		timer.Stop()
	}
}

// notify wakes the blocked calls of both ends.
func (c *conn) notify() {
	c.changed.Broadcast()
	if c.link.cut {
		c.link.changed.Broadcast()
	}
}

func (c *conn) arrived() int { return c.received.Len() - c.transit.size }

func (c *conn) Read(p []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	err := c.await(&c.readDeadline, func() bool {
		ended := c.peer.writeClosed && c.received.Len() == 0
		return len(p) == 0 || (!c.link.cut && (c.arrived() > 0 || ended))
	})
	if err != nil {
		return 0, opError("read", c.peer.addr, err)
	}
	if c.received.Len() == 0 && len(p) > 0 {
		return 0, io.EOF
	}
	c.notify()
	return c.received.Read(p[:min(len(p), c.arrived())])
}

func (c *conn) Write(p []byte) (n int, err error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if err := c.await(&c.writeDeadline, func() bool { return !c.writing }); err != nil {
		return 0, opError("write", c.peer.addr, err)
	}
	c.writing = true
	defer func() {
		c.writing = false
		c.notify()
	}()
	broken := func() bool { return c.writeClosed || c.peer.closed && !c.link.cut }
	space := func() int { return c.bufferSize - c.peer.received.Len() }
	for n < len(p) {
		err := c.await(&c.writeDeadline, func() bool { return broken() || space() > 0 })
		if err == nil && broken() {
			err = os.NewSyscallError("write", syscall.EPIPE)
			c.received.Truncate(c.arrived())
			c.transit = transit{}
		}
		if err != nil {
			return n, opError("write", c.peer.addr, err)
		}
		written, _ := c.peer.received.Write(p[n:min(len(p), n+space())])
		c.peer.transit.send(c.link, written)
		n += written
		c.notify()
	}
	return n, nil
}

// update changes an open connection.
func (c *conn) update(op string, change func()) error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.closed {
		return opError(op, c.peer.addr, net.ErrClosed)
	}
	change()
	c.notify()
	return nil
}

func (c *conn) closeLocked() {
	c.closed, c.writeClosed = true, true
	c.notify()
}

func (c *conn) Close() error { return c.update("close", c.closeLocked) }

// CloseWrite makes the peer read io.EOF after the buffered data.
func (c *conn) CloseWrite() error { return c.update("close", func() { c.writeClosed = true }) }

func (c *conn) SetDeadline(t time.Time) error {
	return c.update("set", func() { c.readDeadline, c.writeDeadline = t, t })
}

func (c *conn) SetReadDeadline(t time.Time) error {
	return c.update("set", func() { c.readDeadline = t })
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	return c.update("set", func() { c.writeDeadline = t })
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.addr) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.peer.addr) }
