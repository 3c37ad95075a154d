package web

import (
	"sync"

	"github.com/guardyn-edge/guardyn/internal/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

// reservedFiles is the number of file descriptors that tunnels leave for everything else.
const reservedFiles = 1024

// tunnelLimiter counts upgraded connections. They have their own limits because they can stay idle
// for days, which must not lock out ordinary requests.
type tunnelLimiter struct {
	max, maxPerZone int
	raised          bool // see raisedAboveShare
	open            sync.WaitGroup

	mu      sync.Mutex
	total   int
	byZone  map[zone.ID]int
	byOwner map[fair.Owner]int64 // only contested owners
}

func newTunnelLimiter(c *Config) *tunnelLimiter {
	l := &tunnelLimiter{max: c.MaxTunnels, maxPerZone: c.MaxTunnelsPerZone, byZone: map[zone.ID]int{}, byOwner: map[fair.Owner]int64{}}
	l.raised = raisedAboveShare(c.MaxTunnelsPerZone, c.MaxTunnels)
	// A tunnel needs one descriptor for the client and one for the origin.
	if fit := (c.MaxOpenFiles - min(reservedFiles, c.MaxOpenFiles/2)) / 2; c.MaxOpenFiles > 0 && fit < l.max {
		l.max = fit
		if c.Logger != nil {
			c.Logger.Info("the open file limit lowers the tunnel limit", "open_files", c.MaxOpenFiles, "tunnels", fit)
		}
	}
	return l
}

func (l *tunnelLimiter) acquire(id zone.ID, o fair.Owner) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total >= l.max || l.byZone[id] >= l.maxPerZone {
		return false
	}
	if held := l.byOwner[o]; o.Contested() {
		if l.raised && held >= int64(l.maxPerZone) || !l.raised && !fair.Fits(held, 1, int64(l.max-l.total)) {
			return false
		}
		l.byOwner[o]++
	}
	l.total++
	l.byZone[id]++
	l.open.Add(1)
	return true
}

func (l *tunnelLimiter) release(id zone.ID, o fair.Owner) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	if l.byZone[id]--; l.byZone[id] == 0 {
		delete(l.byZone, id)
	}
	if l.byOwner[o]--; l.byOwner[o] <= 0 {
		delete(l.byOwner, o)
	}
	l.open.Done()
}

func (l *tunnelLimiter) len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total
}

// admitTunnel reserves a tunnel before the origin can act on the request. If a limit is reached, it
// responds with 503 and returns false.
func (x *exchange) admitTunnel() bool {
	x.tunnelOwner = x.zone.Owner()
	if x.tunnelSlot = x.server.tunnels.acquire(x.zone.Config.ID, x.tunnelOwner); !x.tunnelSlot {
		x.closeConnection()
		x.busy()
	}
	return x.tunnelSlot
}

// becomeTunnel stops counting the exchange against the request and connection limits.
func (x *exchange) becomeTunnel() {
	x.leave()
	<-x.server.requests
	if c := clientConnOf(x.w.conn.NetConn()); c != nil {
		c.releaseSlot()
	}
	x.upgraded = true
}

// releaseSlots returns the node-wide slots that a finished exchange still holds.
func (x *exchange) releaseSlots(admitted bool) {
	if x.tunnelSlot {
		x.server.tunnels.release(x.zone.Config.ID, x.tunnelOwner)
	}
	if admitted && !x.upgraded {
		<-x.server.requests
	}
}
