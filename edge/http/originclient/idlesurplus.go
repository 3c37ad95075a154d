package originclient

import (
	"cmp"
	"sync/atomic"
	"time"
)

// surplusTime is how long a connection may be idle beyond the limits of its pool. It is closed within
// twice that time.
const surplusTime = time.Second

// surplus lets idle connections exceed their limits briefly. On an overloaded node, thousands of requests
// end together, just before as many begin. Closing their connections and opening new ones would add
// to the load of both the node and the origin.
type surplus struct {
	allowed func() bool  // may be nil
	files   atomic.Int64 // the connections above idleConns.max
	trimDue bool         // guarded by idleConns.mu
}

// AllowSurplus lets idle connections exceed their limits briefly, while allowed returns true. It must
// not block. Call AllowSurplus before the first request.
func (c *Client) AllowSurplus(allowed func() bool) { c.idle.surplus.allowed = allowed }

// Surplus returns the number of idle connections above Config.MaxIdleConns.
func (c *Client) Surplus() int64 { return c.idle.surplus.files.Load() }

// allowSurplus reports whether one more connection may exceed a limit. p.mu must be held.
func (p *idleConns) allowSurplus() bool {
	if p.surplus.allowed == nil || !p.surplus.allowed() {
		return false
	}
	p.trimLater()
	return true
}

func (p *idleConns) trimLater() {
	if !p.surplus.trimDue {
		p.surplus.trimDue = true
		time.AfterFunc(surplusTime, p.trim)
	}
}

// trim closes the connections that exceed a limit and have been idle for surplusTime.
func (p *idleConns) trim() {
	var gone []*conn
	p.mu.Lock()
	p.surplus.trimDue = false
	for c := p.oldest; c != nil; {
		next := c.newer
		if p.n > p.max || p.stacks[c.key].n > p.perKey {
			idleSince := c.expires.Add(-cmp.Or(c.maxIdle, p.timeout))
			if time.Since(idleSince) < surplusTime {
				p.trimLater()
				break
			}
			p.remove(c)
			gone = append(gone, c)
		}
		c = next
	}
	p.mu.Unlock()
	for _, c := range gone {
		c.Close()
	}
}
