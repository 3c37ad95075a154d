package originclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/internal/sys/socket"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/zone"
)

// connKey is the connection pool key. It includes the zone, so that a connection corrupted by one
// zone's traffic is never used for another.
type connKey struct {
	zone   zone.ID
	scheme zone.Scheme
	// host is host:port or a list of several addresses. A single address is stored in address
	// instead, and the connected address of a name in addition.
	host    string
	address netip.AddrPort
	sni     string
	pin     *Pin // the only client that may use the connection, or nil
	// transport separates pools that have their own timeouts or TLS identity.
	transport *pool.Transport
}

// conn is a connection to an origin, used by at most one call at a time.
type conn struct {
	net.Conn
	tcp net.Conn // beneath any TLS
	key connKey
	// listed ends when the origin's name no longer has the connected address. It is nil without a name.
	listed  context.Context
	renewal renewal
	// reused reports whether the connection served an earlier request.
	reused bool
	// replaced reports whether a renewal has opened its successor. idleConns.mu guards it.
	replaced bool
	// overlapped reports whether it was opened while the one that it renews was still open.
	overlapped bool
	// renegotiates reports whether a read may run a TLS handshake, which cannot resume after a
	// deadline.
	renegotiates bool
	// maxIdle, if not zero, replaces the timeout of idleConns.
	maxIdle time.Duration
	// release closes the connection, unblocking Read and Write. It may be called from any
	// goroutine.
	release func()
	unwatch func() // ends the watch of the origin grants
	// idle is the idle timeout for the response body, or nil before it starts. readUntil is the
	// current read deadline.
	idle      *idleClock
	readUntil time.Time
	stall     time.Duration // write timeout
	until     time.Time     // current write deadline

	raw      syscall.RawConn
	peekFunc func(fd uintptr)
	alive    bool

	// These fields are managed by idleConns.
	expires      time.Time
	above, below *conn // per-key stack links
	newer, older *conn // global list links
}

// newConn wraps stream, which is tcp or a TLS connection over it. grants may be nil.
func newConn(stream, tcp net.Conn, key connKey, stall time.Duration, grants *origingrant.Gate) *conn {
	c := &conn{Conn: stream, tcp: tcp, key: key, stall: stall, unwatch: grants.Watch(key.zone, tcp)}
	c.release = func() {
		tcp.Close()
		c.unwatch()
	}
	if s, ok := tcp.(syscall.Conn); ok {
		c.raw, _ = s.SyscallConn()
	}
	c.peekFunc = func(fd uintptr) { c.alive = socket.Quiet(fd) }
	return c
}

// Close implements net.Conn.
func (c *conn) Close() error {
	defer c.unwatch()
	return c.Conn.Close()
}

// retired reports whether the origin has left the connection's address.
func (c *conn) retired() bool { return c.listed != nil && c.listed.Err() != nil }

// quiet reports whether an idle connection is open and has nothing to read. Unsolicited data would
// be mistaken for the next response.
func (c *conn) quiet() bool {
	c.alive = false
	return c.raw == nil || c.raw.Control(c.peekFunc) == nil && c.alive
}

// stream enables the idle timeout once the response headers have arrived.
func (c *conn) stream(idle *idleClock) { c.idle, c.readUntil = idle, time.Time{} }

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	if c.idle == nil {
		return c.Conn.Read(p)
	}
	return c.idle.read(c.Conn, &c.readUntil, p)
}

// Write implements net.Conn. A blocked write fails after between half and all of c.stall.
func (c *conn) Write(p []byte) (int, error) {
	if now := time.Now(); c.until.Sub(now) < c.stall/2 {
		c.until = now.Add(c.stall)
		if err := c.SetWriteDeadline(c.until); err != nil {
			return 0, err
		}
	}
	n, err := c.Conn.Write(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = fmt.Errorf("timed out writing to the origin: %w", err)
	}
	return n, err
}

// CloseWrite shuts down the writing side of an upgraded connection.
func (c *conn) CloseWrite() error {
	if t, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return t.CloseWrite()
	}
	return http.ErrNotSupported
}
