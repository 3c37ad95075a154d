package capacity

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// A connection without a request counts as idle after a grace period. Without one, an overloaded server
// would close each connection before it had served anything.
const (
	servedGrace  = 100 * time.Millisecond
	refusedGrace = 10 * time.Millisecond
	// newGrace is for the handshake and the first request's headers. A client that has most of the
	// connections gets only heavyGrace.
	newGrace   = time.Second
	heavyGrace = 200 * time.Millisecond
	// inputGrace is added while input waits, which is probably a request. It must end, because a client that
	// sends requests and reads no response always has pending input.
	inputGrace = 500 * time.Millisecond
)

// The end of a large response can still be in transit, so its connection is reclaimed after the others.
const (
	slowReader     = 16 << 10 // bytes a second
	maxReadSeconds = 30
)

// Finding the idle connections takes a scan of all. Its result serves many new connections.
const (
	scanPause    = 10 * time.Millisecond
	scanLifetime = time.Second
)

// candidate is a connection that was idle at a scan.
type candidate struct {
	slot      *Slot
	reclaimAt int64 // differs from the slot's once it has had another request
	rank      time.Duration
	overdue   bool // inputGrace has passed
}

// Reclaim closes the connection that has been idle longest because of a limit, and reports whether there
// was one.
func (s *Conns) Reclaim(limit problem.Limit) bool {
	conn := s.takeIdle()
	if conn == nil {
		return false
	}
	conn.CloseIdle()
	s.record(limit, problem.Reclaimed)
	return true
}

func (s *Conns) takeIdle() Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	age := time.Since(s.scanned)
	if age < scanLifetime {
		if conn := s.takeCandidate(); conn != nil || age < scanPause {
			return conn
		}
	}
	s.scan()
	return s.takeCandidate()
}

// takeCandidate frees the slot of the best candidate that is still idle, and returns its connection or nil.
func (s *Conns) takeCandidate() Conn {
	for len(s.idle) > 0 {
		c := s.idle[0]
		s.idle = s.idle[1:]
		conn := c.slot.conn
		isUnchanged := conn != nil && c.slot.reclaimAt.Load() == c.reclaimAt
		if isUnchanged && (c.overdue || !conn.HasInput()) && c.slot.requests.CompareAndSwap(0, reclaimed) {
			s.remove(c.slot)
			return conn
		}
	}
	return nil
}

func (s *Conns) scan() {
	now, heavy := s.config.Now().Sub(s.epoch), s.heavyClient()
	s.idle = nil
	for slot := range s.slots {
		c := candidate{slot: slot, reclaimAt: slot.reclaimAt.Load()}
		idleFrom := slot.opened + newGrace
		if c.reclaimAt != 0 {
			idleFrom = time.Duration(c.reclaimAt)
		} else if heavy.IsValid() && slot.client == heavy {
			idleFrom = slot.opened + heavyGrace
		}
		if idleFrom <= now && slot.requests.Load() == 0 {
			c.rank = max(idleFrom, time.Duration(slot.readAt.Load()))
			c.overdue = now-idleFrom > inputGrace
			s.idle = append(s.idle, c)
		}
	}
	slices.SortFunc(s.idle, func(a, b candidate) int { return cmp.Compare(a.rank, b.rank) })
	s.scanned = time.Now()
}

// heavyClient returns the client that has more than half of the connections, or the zero Addr. It uses
// the Boyer–Moore majority vote.
func (s *Conns) heavyClient() (leader netip.Addr) {
	lead := 0
	for slot := range s.slots {
		if lead == 0 {
			leader = slot.client
		}
		if slot.client == leader {
			lead++
		} else {
			lead--
		}
	}
	held := 0
	for slot := range s.slots {
		if slot.client == leader {
			held++
		}
	}
	if 2*held <= len(s.slots) {
		return netip.Addr{}
	}
	return leader
}
