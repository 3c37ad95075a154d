package originclient

import (
	"io"
	"net"
	"sync/atomic"
	"time"
)

// idleBufferSize is the size of the buffer in which a tunnel waits for data. Most tunnels are idle,
// so each borrows a full buffer only during a burst.
const idleBufferSize = 1 << 10

// Tunnel is an origin connection after a 101 response.
type Tunnel struct {
	// Buffered holds data that arrived with the response headers. Join does not send it.
	Buffered []byte
	// OnData, if not nil, is called concurrently whenever either side sends data.
	OnData  func()
	client  *Client
	conn    *conn
	timeout time.Duration // see Request.Timeout
}

// Tunnel takes over the connection of a 101 response. ok is false if the call was cancelled or
// its request body failed. The caller must close the tunnel in either case.
func (c *Call) Tunnel() (t Tunnel, ok bool) {
	sent := true
	if u := c.upload; u != nil {
		// The new protocol starts after the request body (RFC 9110 §7.8).
		u.continued()
		<-u.done
		sent, c.upload = u.whole, nil
	}
	t = Tunnel{Buffered: append([]byte(nil), c.body.in...), client: c.client, conn: c.conn, timeout: c.Request.Timeout}
	c.conn, c.in, c.out, c.body = nil, nil, nil, bodyReader{} // a tunnel does not need the buffers
	return t, c.canceller.Unwatch() && sent
}

// Close closes the origin connection.
func (t Tunnel) Close() { t.conn.Close() }

// Join copies data in both directions, subject to the stream idle timeout. After one side
// half-closes, Config.HalfCloseTimeout applies if it is shorter. It returns the number of bytes
// sent to client.
func (t Tunnel) Join(client net.Conn) int64 {
	c := t.conn
	var half atomic.Bool // one side has half-closed
	timeout := t.client.timeouts(&c.key).with(t.timeout).stream
	idle := newIdleClock(timeout)
	c.idle = nil // the shared clock covers both directions
	end := func() {
		client.Close()
		c.release()
	}
	oneWay := func(dst, src net.Conn) (n int64) {
		small := make([]byte, idleBufferSize)
		buf := small
		defer func() { t.client.buffers.Put(buf) }()
		var until time.Time
		for {
			m, err := idle.read(src, &until, buf)
			if m > 0 {
				if n += int64(m); t.OnData != nil {
					t.OnData()
				}
				if _, err := dst.Write(buf[:m]); err != nil {
					end()
					return n
				}
			}
			switch large := len(buf) > len(small); {
			case !large && m == len(buf):
				buf = t.client.buffers.Get()
			case large && m < bufferSize/4:
				t.client.buffers.Put(buf)
				buf = small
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
			idle.timeout.Store(int64(min(t.client.config.HalfCloseTimeout, timeout)))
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
