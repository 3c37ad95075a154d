package originclient

import (
	"io"
	"net"
	"sync/atomic"
	"time"
)

// Tunnel is an origin connection after a 101 response.
type Tunnel struct {
	// Buffered holds data that arrived with the response headers. Join does not send it.
	Buffered []byte
	client   *Client
	conn     *conn
}

// Tunnel takes over the connection of a 101 response. ok is false if the call was cancelled. The
// caller must close the tunnel in either case.
func (c *Call) Tunnel() (t Tunnel, ok bool) {
	t = Tunnel{Buffered: c.body.in, client: c.client, conn: c.conn}
	c.conn = nil
	return t, c.canceller.Unwatch()
}

// Close closes the origin connection.
func (t Tunnel) Close() { t.conn.Close() }

// Join copies data in both directions, subject to Config.StreamIdleTimeout. After one side
// half-closes, Config.HalfCloseTimeout applies if it is shorter. It returns the number of bytes
// sent to client.
func (t Tunnel) Join(client net.Conn) int64 {
	c := t.conn
	var half atomic.Bool // one side has half-closed
	idle := newIdleClock(t.client.config.StreamIdleTimeout)
	c.idle = nil // the shared clock covers both directions
	end := func() {
		client.Close()
		c.release()
	}
	oneWay := func(dst, src net.Conn) (n int64) {
		buf := t.client.buffers.Get()
		defer t.client.buffers.Put(buf)
		var until time.Time
		for {
			m, err := idle.read(src, &until, buf)
			if m > 0 {
				n += int64(m)
				if _, err := dst.Write(buf[:m]); err != nil {
					end()
					return n
				}
			}
			if err == nil {
				continue
			}
			closing, ok := dst.(interface{ CloseWrite() error })
			if err != io.EOF || !ok || half.Swap(true) {
				end()
				return n
			}
			// This direction is finished. Shorten the timeout and wake the other reader to apply
			// it.
			idle.timeout.Store(int64(min(t.client.config.HalfCloseTimeout, t.client.config.StreamIdleTimeout)))
			dst.SetReadDeadline(time.Unix(1, 0)) //nolint:errcheck // a closed connection ends the read too
			if closing.CloseWrite() != nil {
				end()
			}
			return n
		}
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		oneWay(c, client)
	}()
	sent := oneWay(client, c)
	<-done
	return sent
}
