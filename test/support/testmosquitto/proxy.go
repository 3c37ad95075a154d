package testmosquitto

import (
	"io"
	"net"
	"path/filepath"
	"sync"
	"testing"
)

// Proxy is a TCP proxy that can drop or refuse connections.
type Proxy struct {
	Addr string
	to   string
	l    net.Listener
	work sync.WaitGroup
	gate sync.RWMutex // locked while paused

	mu     sync.Mutex
	conns  map[net.Conn]bool // false if abandoned
	closed bool
	refuse bool
	limit  int // set by CutAfter
	rate   int // set by Throttle
	served int
	relay  Relay
}

// Relay copies what a client sends to the server, until either fails.
type Relay func(server io.Writer, client io.Reader)

func copyAll(to io.Writer, from io.Reader) { _, _ = io.Copy(to, from) }

// NewProxy starts a proxy to the given address or socket path. It stops when the test ends.
func NewProxy(t testing.TB, to string) *Proxy {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{Addr: l.Addr().String(), to: to, l: l, conns: map[net.Conn]bool{}, relay: copyAll}
	p.work.Go(p.run)
	t.Cleanup(func() {
		p.mu.Lock()
		p.closed = true
		p.mu.Unlock()
		_ = l.Close()
		p.Cut()
		p.work.Wait()
	})
	return p
}

// URL returns the proxy's mqtt:// URL.
func (p *Proxy) URL() string { return "mqtt://" + p.Addr }

func (p *Proxy) run() {
	network := "tcp"
	if filepath.IsAbs(p.to) {
		network = "unix"
	}
	for {
		a, err := p.l.Accept()
		if err != nil {
			return
		}
		p.mu.Lock()
		refuse, limit, relay, rate := p.refuse, p.limit, p.relay, p.rate
		p.mu.Unlock()
		b, err := net.Dial(network, p.to)
		if err != nil || refuse || !p.hold(a, b) {
			_ = a.Close()
			if b != nil {
				_ = b.Close()
			}
			continue
		}
		p.work.Go(func() { p.pass(a, b, 0, rate, relay) })
		p.work.Go(func() { p.pass(b, a, limit, rate, copyAll) })
	}
}

func (p *Proxy) hold(conns ...net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range conns {
		p.conns[c] = true
	}
	p.served++
	return !p.closed
}

func (p *Proxy) pass(from, to net.Conn, limit, rate int, relay Relay) {
	var source io.Reader = from
	if limit > 0 {
		source = io.LimitReader(from, int64(limit))
	}
	if rate > 0 {
		source = Throttle(source, rate)
	}
	relay(gatedWriter{to, &p.gate}, source)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range []net.Conn{from, to} {
		if p.conns[c] {
			_ = c.Close()
			delete(p.conns, c)
		}
	}
}

type gatedWriter struct {
	to   io.Writer
	gate *sync.RWMutex
}

func (w gatedWriter) Write(b []byte) (int, error) {
	w.gate.RLock()
	defer w.gate.RUnlock()
	return w.to.Write(b)
}

// Pause delays all traffic while f runs.
func (p *Proxy) Pause(f func()) {
	p.gate.Lock()
	defer p.gate.Unlock()
	f()
}

// Cut closes all open connections.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		_ = c.Close()
	}
}

// Reset aborts every connection with a TCP reset and reports whether there was one.
func (p *Proxy) Reset() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		_ = c.(*net.TCPConn).SetLinger(0)
	}
	open := false
	for c := range p.conns {
		open = c.Close() == nil || open
	}
	return open
}

// Abandon closes the clients' connections but leaves those to the server open, as after a network
// failure that only the client has noticed.
func (p *Proxy) Abandon() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		if c.LocalAddr().String() == p.Addr {
			_ = c.Close()
		} else {
			p.conns[c] = false
		}
	}
}

// Refuse sets whether new connections are closed immediately.
func (p *Proxy) Refuse(refuse bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refuse = refuse
}

// CutAfter closes each new connection once the server has sent the given number of bytes. Zero
// removes the limit.
func (p *Proxy) CutAfter(bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.limit = bytes
}

// Throttle limits each direction of new connections to the given bytes a second. Zero removes the
// limit.
func (p *Proxy) Throttle(perSecond int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rate = perSecond
}

// SetRelay makes new connections use relay.
func (p *Proxy) SetRelay(relay Relay) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.relay = relay
}

// Served returns the number of connections proxied so far.
func (p *Proxy) Served() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.served
}
