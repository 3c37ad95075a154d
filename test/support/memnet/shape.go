package memnet

import "time"

// segmentSize is the unit in which a shaped link delivers data.
const segmentSize = 16 << 10

// Shape gives the link between two hosts a delay in each direction, and a rate in bytes a second for
// each direction of each connection. A rate of 0 is unlimited. Data in transit counts against the
// connection's buffer, and a write to a closed peer destroys what that peer has in transit, as a TCP
// reset does.
func (h *Host) Shape(other *Host, delay time.Duration, rate int) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	l := h.net.link(h.ip, other.ip)
	l.delay, l.rate = delay, rate
}

// transit describes the end of a connection's buffer that has not arrived yet.
type transit struct {
	segments []segment
	size     int
	idleAt   time.Time // when the link has sent the last segment
}

type segment struct {
	size    int
	arrives time.Time
}

func (t *transit) send(l *link, n int) {
	if l.delay == 0 && l.rate == 0 {
		return
	}
	if now := time.Now(); t.idleAt.Before(now) {
		t.idleAt = now
	}
	t.size += n
	for ; n > 0; n -= segmentSize {
		size := min(n, segmentSize)
		if l.rate > 0 {
			t.idleAt = t.idleAt.Add(time.Duration(size) * time.Second / time.Duration(l.rate))
		}
		t.segments = append(t.segments, segment{size, t.idleAt.Add(l.delay)})
	}
}

// next forgets the segments that have arrived. It returns when the next one does, or zero.
func (t *transit) next() time.Time {
	for len(t.segments) > 0 && !t.segments[0].arrives.After(time.Now()) {
		t.size -= t.segments[0].size
		t.segments = t.segments[1:]
	}
	if len(t.segments) == 0 {
		return time.Time{}
	}
	return t.segments[0].arrives
}

// RoundTrip returns the link's delay there and back, which a kernel would have measured.
func (c *conn) RoundTrip() time.Duration {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	return 2 * c.link.delay
}
