package dns

import (
	"sync/atomic"

	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// rcodes is the number of response codes counted. They end with BADVERS (16).
// BADCOOKIE, which only answers a query without a question, is not counted.
const rcodes = 17

// Stats holds a server's cumulative counters. They are read independently, so they may differ from
// each other by a few messages.
type Stats struct {
	// UDPQueries and TCPQueries count received messages, including ignored ones.
	UDPQueries, TCPQueries uint64
	// Answers counts the answers submitted for sending, by response code (RFC 6895 §2.3).
	Answers [rcodes]uint64
	// Truncated counts answers with TC set, including those truncated by rate limiting.
	Truncated uint64
	// Ignored counts messages dropped as invalid, such as responses and incomplete headers.
	Ignored uint64
	// RateDropped and RateSlipped count answers dropped and truncated by rate limiting.
	RateDropped, RateSlipped uint64
	// SendErrors counts answers that could not be sent.
	SendErrors uint64
	// Panics counts panics recovered while handling messages. It should be 0.
	Panics uint64
	// Connections counts accepted TCP connections, OpenConnections those currently open, and
	// RefusedConnections those rejected by a connection limit.
	Connections, OpenConnections, RefusedConnections uint64
	// UDPSeconds measures the time from reading a batch of up to 32 queries to sending all their
	// answers.
	UDPSeconds pool.HistogramValues
	// Events counts cookies, TSIG failures, transfers, NOTIFY messages and updates.
	Events zonedns.Counts
}

// ZoneCounts counts one zone's queries. The zero value is ready to use.
type ZoneCounts struct{ queries [rcodes]atomic.Uint64 }

// Queries returns the zone's query counts by response code, including rate-limited queries.
func (z *ZoneCounts) Queries() (n [rcodes]uint64) {
	for i := range n {
		n[i] = z.queries[i].Load()
	}
	return n
}

// count records r's current message in c, and against its zone.
func (s *Server) count(r *responder, c *counters) {
	if r.event != 0 {
		c.events[r.event].Add(1)
	}
	if r.query.verified {
		c.events[zonedns.CookieValid].Add(1)
	} else if r.query.sentCookie != nil {
		c.events[zonedns.CookieIssued].Add(1)
	}
	if s.config.Zones == nil || r.message.rcode >= rcodes {
		return
	}
	name := ""
	if r.zone != nil {
		name = r.zone.Config.Name.String()
	}
	s.config.Zones.Of(name).queries[r.message.rcode].Add(1)
}

// counters holds the counts for one UDP socket, or for all TCP connections.
type counters struct {
	queries, ignored, truncated, dropped, slipped, sendErrors, panics atomic.Uint64
	answers                                                           [rcodes]atomic.Uint64
	events                                                            [zonedns.NumEvents]atomic.Uint64
	_                                                                 [64]byte // padding to prevent false sharing
}

// addTo adds every counter except queries to s.
func (c *counters) addTo(s *Stats) {
	s.Ignored += c.ignored.Load()
	s.Truncated += c.truncated.Load()
	s.RateDropped += c.dropped.Load()
	s.RateSlipped += c.slipped.Load()
	s.SendErrors += c.sendErrors.Load()
	s.Panics += c.panics.Load()
	for i := range c.answers {
		s.Answers[i] += c.answers[i].Load()
	}
	for i := range c.events {
		s.Events[i] += c.events[i].Load()
	}
}

// made counts an answer. It runs before sending, so Stats includes every answer a client has
// received.
func (c *counters) made(m *message) {
	if m.rcode < rcodes {
		c.answers[m.rcode].Add(1)
	}
	if m.truncated {
		c.truncated.Add(1)
	}
}

// Stats returns the counts so far.
func (s *Server) Stats() Stats {
	out := Stats{
		TCPQueries:         s.tcp.counters.queries.Load(),
		Connections:        s.tcp.accepted.Load(),
		RefusedConnections: s.tcp.refused.Load(),
		OpenConnections:    uint64(s.tcp.open()),
	}
	s.tcp.counters.addTo(&out)
	seconds := make([]*pool.Histogram, len(s.udp))
	for i := range s.udp {
		seconds[i] = &s.udp[i].seconds
		out.UDPQueries += s.udp[i].counters.queries.Load()
		s.udp[i].counters.addTo(&out)
	}
	out.UDPSeconds = pool.Values(seconds...)
	return out
}
