package originclient

import (
	"cmp"
	"sync"
	"time"
)

// idleConns is a LIFO pool of idle origin connections. It holds at most perKey per key and max in
// total, each for up to timeout. Expired and closed connections are detected by get and by a
// periodic sweep, so no per-connection goroutine is needed.
type idleConns struct {
	max, perKey int
	timeout     time.Duration
	surplus     surplus

	mu     sync.Mutex
	closed bool
	stacks map[connKey]idleStack
	n      int
	newest *conn
	oldest *conn
	sweep  *time.Timer // set while there are connections
}

type idleStack struct {
	top *conn
	n   int
}

// maxSweep limits the connections examined per sweep, which holds the lock.
const maxSweep = 256

// get removes and returns the newest usable connection for key, or nil.
func (p *idleConns) get(key connKey) *conn {
	for {
		p.mu.Lock()
		c := p.stacks[key].top
		if c != nil {
			p.remove(c)
		}
		p.mu.Unlock()
		if c == nil {
			return nil
		}
		if time.Now().Before(c.expires) && c.quiet() {
			return c
		}
		c.Close()
	}
}

// put adds c to the pool. It closes c if the per-key limit is reached, or the oldest connection if
// the total limit is.
func (p *idleConns) put(c *conn) {
	c.reused, c.idle = true, nil
	c.expires = time.Now().Add(cmp.Or(c.maxIdle, p.timeout))
	p.putBack(c)
}

// putBack is like put for a connection that was taken but not used, so its idle time continues.
func (p *idleConns) putBack(c *conn) {
	if spare := p.push(c); spare != nil {
		spare.Close()
	}
}

// retire closes c now if it is idle, and otherwise when its request puts it back.
func (p *idleConns) retire(c *conn) {
	p.mu.Lock()
	c.replaced = true
	isIdle := c.newer != nil || p.newest == c
	if isIdle {
		p.remove(c)
	}
	p.mu.Unlock()
	if isIdle {
		c.Close()
	}
}

func (p *idleConns) push(c *conn) (spare *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.replaced {
		return c
	}
	s := p.stacks[c.key]
	isSurplus := !p.closed && (s.n >= p.perKey || p.n >= p.max) && p.allowSurplus()
	if p.closed || (s.n >= p.perKey && !isSurplus) {
		return c
	}
	if p.n >= p.max && !isSurplus {
		spare = p.oldest
		p.remove(spare)
		s = p.stacks[c.key]
	}
	if c.below = s.top; c.below != nil {
		c.below.above = c
	}
	if p.stacks == nil {
		p.stacks = make(map[connKey]idleStack)
	}
	p.stacks[c.key] = idleStack{c, s.n + 1}
	if c.older = p.newest; c.older != nil {
		c.older.newer = c
	} else {
		p.oldest = c
	}
	p.newest = c
	p.n++
	if p.n > p.max {
		p.surplus.files.Add(1)
	}
	if p.sweep == nil {
		p.sweep = time.AfterFunc(p.interval(), p.clean)
	}
	return spare
}

// remove unlinks c. p.mu must be held.
func (p *idleConns) remove(c *conn) {
	s := p.stacks[c.key]
	if s.n--; s.n == 0 {
		delete(p.stacks, c.key)
	} else {
		if s.top == c {
			s.top = c.below
		}
		p.stacks[c.key] = s
	}
	if c.above != nil {
		c.above.below = c.below
	}
	if c.below != nil {
		c.below.above = c.above
	}
	if p.newest == c {
		p.newest = c.older
	} else {
		c.newer.older = c.older
	}
	if p.oldest == c {
		p.oldest = c.newer
	} else {
		c.older.newer = c.newer
	}
	c.above, c.below, c.newer, c.older = nil, nil, nil, nil
	p.n--
	if p.n >= p.max {
		p.surplus.files.Add(-1)
	}
}

// interval returns the time between sweeps, by which a connection may outlive its timeout.
func (p *idleConns) interval() time.Duration {
	return min(max(p.timeout/16, 10*time.Millisecond), 5*time.Second)
}

// clean closes expired, retired and dead connections. It reschedules itself until the pool is empty.
func (p *idleConns) clean() {
	var gone []*conn
	p.mu.Lock()
	now := time.Now()
	for c, i := p.oldest, 0; c != nil && i < maxSweep; i++ {
		next := c.newer
		if !now.Before(c.expires) || c.retired() || !c.quiet() {
			p.remove(c)
			gone = append(gone, c)
		}
		c = next
	}
	if p.sweep = nil; p.n > 0 && !p.closed {
		p.sweep = time.AfterFunc(p.interval(), p.clean)
	}
	p.mu.Unlock()
	for _, c := range gone {
		c.Close()
	}
}

// close closes all idle connections, including any added later.
func (p *idleConns) close() {
	p.mu.Lock()
	p.closed = true
	if p.sweep != nil {
		p.sweep.Stop()
	}
	var all []*conn
	for p.oldest != nil {
		all = append(all, p.oldest)
		p.remove(p.oldest)
	}
	p.mu.Unlock()
	for _, c := range all {
		c.Close()
	}
}

// len returns the number of idle connections.
func (p *idleConns) len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.n
}
