package mqtt

import (
	"cmp"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/clientconn"
)

// The broker reads packets in order, so pings between the messages of an upload measure its
// progress at any QoS. A connection is dead when a ping is unanswered and nothing arrives for
// silenceTimeout, plus the time to upload the bytes in front of that ping.
const (
	pingAfterBytes = 32 << 10
	silenceTimeout = 30 * time.Second // or three quarters of the keep-alive interval, if shorter
)

// pings tracks a connection's unanswered pings. Session.mu guards it.
type pings struct {
	sent        uint64
	ahead       []int // for each unanswered ping, the bytes between the previous one and it
	since       int   // bytes since the latest ping
	silentSince time.Time
}

func (p *pings) answered() {
	if len(p.ahead) > 0 {
		p.ahead = p.ahead[1:]
	}
}

// hasResponse reports whether the broker has answered the nth ping.
func (p *pings) hasResponse(n uint64) bool { return p.sent-uint64(len(p.ahead)) >= n }

// sendPing queues a PINGREQ. Session.mu is held.
func (l *link) sendPing() {
	p := &l.pings
	if len(p.ahead) == 0 {
		p.silentSince = time.Now()
	}
	p.sent, p.ahead, p.since = p.sent+1, append(p.ahead, p.since), 0
	putPing(&l.buf)
	l.signal()
}

// queued accounts for a message that was added to buf. Session.mu is held.
func (l *link) queued(bytes int) {
	if l.pings.since += bytes; l.pings.since >= pingAfterBytes {
		l.sendPing()
	}
}

// silent reports whether the connection is dead. Call it regularly, with Session.mu held. paused
// means that the session is not reading.
func (l *link) silent(now time.Time, paused bool) bool {
	p := &l.pings
	if l.nc.Received() || paused || len(p.ahead) == 0 {
		p.silentSince = now
		return false
	}
	limit := min(cmp.Or(l.keepAlive*3/4, silenceTimeout), silenceTimeout)
	return now.Sub(p.silentSince) >= limit+clientconn.Allowance(p.ahead[0])
}
