package web

import "sync/atomic"

const (
	// reservedRequests is the number of the node's own requests that may exceed Config.MaxRequests. A
	// full node can thus still check a change, such as a rule that blocks the load.
	reservedRequests = 64
	// stopped is added to the count of a server that admits no more requests. It exceeds every limit.
	stopped = 1 << 40
)

// requestCounter counts the requests in flight, other than tunnels.
type requestCounter struct {
	n     atomic.Int64
	empty chan struct{} // has a buffer of one; signals that the last request has ended after stop
}

func (c *requestCounter) acquire(limit int) bool {
	if c.n.Add(1) > min(int64(limit), stopped) {
		c.release()
		return false
	}
	return true
}

func (c *requestCounter) release() {
	if c.n.Add(-1) == stopped {
		select {
		case c.empty <- struct{}{}:
		default:
		}
	}
}

func (c *requestCounter) len() int64 { return c.n.Load() % stopped }

// stop admits no more requests, and waits for those in flight. Call it only once.
func (c *requestCounter) stop() {
	if c.n.Add(stopped) > stopped {
		<-c.empty
	}
}
