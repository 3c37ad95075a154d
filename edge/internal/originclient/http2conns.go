//lint:file-ignore SA1019 net/http's replacement pools connections by address, not by zone.

package originclient

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"

	"github.com/guardyn-edge/guardyn/edge/internal/flow"
	"github.com/guardyn-edge/guardyn/internal/sys/socket"
)

// http2Conns pools HTTP/2 origin connections, each carrying as many streams as its origin allows.
// Idle connections time out. At max connections, each new one evicts an idle one.
type http2Conns struct {
	max int

	mu      sync.Mutex
	closed  bool
	n       atomic.Int64 // atomic so that Stats never waits for mu
	conns   map[http2Key][]*http2Conn
	opening map[http2Key]chan struct{} // closed when the pending dial completes
}

// http2Conn is a pooled connection.
type http2Conn struct {
	*http2.ClientConn
	key http2Key // where the pool holds it
	// charge is how far the window of each stream exceeds baseWindow.
	charge int
	// missing is how far that window is below what the distance to the origin calls for.
	missing int
	used    atomic.Bool // it has carried a response
	// stopRetiring ends the watch of a named origin's address. It is nil for other origins.
	stopRetiring func() bool
	renewal      renewal // guarded by http2Conns.mu
	// holders counts the requests that have reserved a stream, and the pool until it retires the connection.
	holders atomic.Int32
}

// release closes the connection after its last holder. The library's Shutdown would instead refuse
// the reserved streams, and send GOAWAY while others are open, which an origin may take as their end.
func (c *http2Conn) release() {
	if c.holders.Add(-1) == 0 {
		c.Close()
	}
}

// reserve reserves a stream, and charges its window to account. It declines if the window is too
// small and account could pay for a wider one.
func (c *http2Conn) reserve(account flow.Account) bool {
	if account.Take(c.missing) {
		account.Release(c.missing)
		return false
	}
	if c.charge > 0 && !account.Take(c.charge) {
		return false
	}
	if c.ReserveNewRequest() {
		c.holders.Add(1)
		return true
	}
	account.Release(c.charge)
	return false
}

var errUnconfirmed = errors.New("the origin has not replied on a new connection")

// confirm waits until the origin has replied to a PING. gRPC servers tolerate a single one.
func (c *http2Conn) confirm(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if c.Ping(ctx) != nil {
		return errUnconfirmed
	}
	return nil
}

// http2Key separates gRPC connections, which must not be pinged regularly.
type http2Key struct {
	connKey
	grpc bool
}

// Ping settings for detecting dead origin connections.
const (
	http2PingAfter   = 30 * time.Second
	http2PingTimeout = 15 * time.Second
)

func newHTTP2Conns(c *Config) *http2Conns {
	return &http2Conns{
		max:   c.MaxIdleConns,
		conns: make(map[http2Key][]*http2Conn), opening: make(map[http2Key]chan struct{}),
	}
}

// conn returns a connection to t with a stream reserved. If the origin negotiates HTTP/1.1, it
// returns plain instead. reused reports whether the connection already existed. The caller must
// call cc.release, and release cc.charge to account.
func (p *http2Conns) conn(ctx context.Context, o *Client, t *Target, r *route, grpc bool, account flow.Account) (cc *http2Conn, plain *conn, reused bool, err error) {
	for {
		// Choose again after waiting for another request's dial, which may have found the address down.
		if t.name != "" {
			if err := o.choose(r, t, existing(ctx)); err != nil {
				return nil, nil, false, err
			}
		}
		key := http2Key{r.key(t), grpc}
		cc, old, wait := p.reserve(key, r, account)
		if cc != nil {
			return cc, nil, true, nil
		}
		if wait != nil {
			select {
			case <-wait:
				continue
			case <-ctx.Done():
				return nil, nil, false, context.Cause(ctx)
			}
		}
		cc, plain, err = p.open(ctx, o, t, r, key, account, old != nil)
		mayReuse := old != nil || r.unresolved()
		switch {
		case err == nil && old != nil:
			p.retire(old)
		case err != nil && ctx.Err() == nil && mayReuse:
			if cc := p.reserveAnywhere(t, r, grpc, account); cc != nil {
				return cc, nil, true, nil
			}
			// The old connection has ended or is full, so the request needs a new one, however slow.
			if err == errUnconfirmed {
				continue
			}
		}
		return cc, plain, false, err
	}
}

// reserve reserves a stream on an existing connection, or returns a channel for a pending dial. If
// cc and wait are nil, the caller must call open. The new connection then replaces old, if that is set.
func (p *http2Conns) reserve(key http2Key, r *route, account flow.Account) (cc, old *http2Conn, wait <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.conns[key]
	for i := 0; i < len(all); {
		// Only one request waits for a renewal. The others use the old connection until it is done.
		startsRenewal := all[i].renewal.due(r) && p.opening[key] == nil
		if startsRenewal && all[i].CanTakeNewRequest() { // a closed connection is removed below
			old = all[i]
			old.renewal.postpone()
			break
		}
		if all[i].reserve(account) {
			return all[i], nil, nil
		}
		if s := all[i].State(); s.Closed || s.Closing {
			all = p.remove(key, i)
			continue
		}
		i++
	}
	if wait, ok := p.opening[key]; ok {
		return nil, nil, wait
	}
	p.opening[key] = make(chan struct{})
	return nil, old, nil
}

// reserveAnywhere reserves a stream on a connection of any age to any address of t, or returns nil.
func (p *http2Conns) reserveAnywhere(t *Target, r *route, grpc bool, account flow.Account) (found *http2Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r.findOpen(t, func(key connKey) bool {
		for _, cc := range p.conns[http2Key{key, grpc}] {
			if cc.reserve(account) {
				found = cc
				return true
			}
		}
		return false
	})
	return found
}

// remove takes a connection out of the pool, and returns the others of its key. p.mu must be held.
func (p *http2Conns) remove(key http2Key, i int) []*http2Conn {
	all := p.conns[key]
	if stop := all[i].stopRetiring; stop != nil {
		stop()
	}
	all = slices.Delete(all, i, i+1)
	p.n.Add(-1)
	if len(all) == 0 {
		delete(p.conns, key)
		return nil
	}
	p.conns[key] = all
	return all
}

// retire takes a connection out of the pool, and closes it once its streams have ended.
func (p *http2Conns) retire(cc *http2Conn) {
	p.mu.Lock()
	i := slices.Index(p.conns[cc.key], cc)
	if i < 0 {
		p.mu.Unlock()
		return
	}
	p.remove(cc.key, i)
	p.mu.Unlock()
	cc.release()
}

// open dials t and then wakes the requests waiting for the connection. One that renews another joins
// the pool only after the origin has replied on it.
func (p *http2Conns) open(ctx context.Context, o *Client, t *Target, r *route, key http2Key, account flow.Account, renews bool) (cc *http2Conn, plain *conn, err error) {
	var c *conn
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		close(p.opening[key])
		delete(p.opening, key)
		if cc == nil {
			return
		}
		if p.closed {
			cc.Close()
			return
		}
		if int(p.n.Load()) >= p.max {
			p.closeIdle()
		}
		// Another address than the chosen one may have accepted the connection.
		cc.key = http2Key{c.key, key.grpc}
		p.conns[cc.key] = append(p.conns[cc.key], cc)
		p.n.Add(1)
		if c.listed != nil {
			cc.stopRetiring = context.AfterFunc(c.listed, func() { p.retire(cc) })
		}
	}()
	c, protocol, err := o.dial(ctx, t, r, []string{"h2", "http/1.1"})
	if err != nil {
		return nil, nil, err
	}
	if t.secure() && protocol != "h2" {
		return nil, c, nil
	}
	cc = &http2Conn{missing: windowFor(socket.RoundTrip(c.tcp)) - baseWindow}
	if account.Take(cc.missing) {
		cc.charge, cc.missing = cc.missing, 0
	}
	cc.ClientConn, err = o.startHTTP2(c, baseWindow+cc.charge, key.grpc)
	if err == nil && renews {
		err = cc.confirm(ctx, o.timeouts(&c.key).dial)
	}
	if err != nil {
		account.Release(cc.charge)
		c.Close()
		return nil, nil, err
	}
	cc.ReserveNewRequest()
	cc.renewal = c.renewal
	cc.holders.Store(2) // the pool and this request
	return cc, nil, nil
}

func (c *Client) startHTTP2(conn *conn, window int, grpc bool) (*http2.ClientConn, error) {
	transport, err := newTransport(window)
	if err != nil {
		return nil, err
	}
	limits := c.timeouts(&conn.key)
	transport.AllowHTTP, transport.DisableCompression, transport.MaxHeaderListSize = true, true, maxHeaderBytes
	transport.IdleConnTimeout, transport.WriteByteTimeout = limits.idle, limits.write
	// gRPC servers close a connection that is pinged while its streams are quiet. TCP keep-alive
	// still detects a dead peer.
	if !grpc {
		transport.ReadIdleTimeout, transport.PingTimeout = http2PingAfter, http2PingTimeout
	}
	return transport.NewClientConn(&smallFrames{Conn: conn})
}

// closeIdle closes one idle connection, if any. p.mu must be held.
func (p *http2Conns) closeIdle() {
	for key, all := range p.conns {
		for i, cc := range all {
			if s := cc.State(); s.StreamsActive+s.StreamsReserved+s.StreamsPending == 0 {
				cc.Close()
				p.remove(key, i)
				return
			}
		}
	}
}

// close closes all connections, including any opened later.
func (p *http2Conns) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, all := range p.conns {
		for _, cc := range all {
			cc.Close()
		}
	}
	clear(p.conns)
	p.n.Store(0)
}
