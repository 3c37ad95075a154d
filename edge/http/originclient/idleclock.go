package originclient

import (
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// idleClock tracks the idle timeout of a response body, bidirectional stream or tunnel. Traffic in
// either direction resets it.
type idleClock struct {
	timeout atomic.Int64 // nanoseconds
	last    atomic.Int64 // time of the last activity, in Unix nanoseconds
	// paused stops guard while data waits for the client, which has its own timeout.
	paused atomic.Bool
}

func newIdleClock(timeout time.Duration) *idleClock {
	c := new(idleClock)
	c.timeout.Store(int64(timeout))
	c.touch(time.Now())
	return c
}

// ErrIdle reports that a stream exceeded its idle timeout.
var ErrIdle error = idleTimeout{}

type idleTimeout struct{}

func (idleTimeout) Error() string { return "stream idle timeout exceeded" }
func (idleTimeout) Timeout() bool { return true }

func (c *idleClock) touch(now time.Time) { c.last.Store(now.UnixNano()) }

// end returns the current idle deadline.
func (c *idleClock) end() time.Time { return time.Unix(0, c.last.Load()+c.timeout.Load()) }

// read reads from conn, subject to the idle timeout. until caches the connection's deadline. It is
// extended in steps of at least a quarter of the timeout, so most reads do not set it.
func (c *idleClock) read(conn net.Conn, until *time.Time, p []byte) (int, error) {
	c.touch(time.Now()) // consuming the previous data counts as activity
	for again := false; ; again = true {
		if end := c.end(); again || end.Sub(*until) > time.Duration(c.timeout.Load()/4) || until.After(end) {
			if err := conn.SetReadDeadline(end); err != nil {
				return 0, err
			}
			*until = end
		}
		n, err := conn.Read(p)
		if n > 0 {
			c.touch(time.Now())
			return n, err
		}
		if err == nil || !IsTimeout(err) {
			return n, err
		}
		if !time.Now().Before(c.end()) {
			return 0, ErrIdle
		}
	}
}

// guard calls end on a separate goroutine when the idle timeout expires. Calling release cancels
// it.
func (c *idleClock) guard(end func()) (release func()) {
	var (
		mu    sync.Mutex
		timer *time.Timer
		over  bool
	)
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(time.Until(c.end()), func() {
		mu.Lock()
		defer mu.Unlock()
		if over {
			return
		}
		if c.paused.Load() {
			c.touch(time.Now())
		}
		if left := time.Until(c.end()); left > 0 {
			timer.Reset(left)
			return
		}
		over = true
		end()
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		over = true
		timer.Stop()
	}
}
