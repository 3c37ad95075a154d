// Package memnet is an in-memory network for tests. It needs no ports or file descriptors, and its
// connections block durably, so it works in the virtual time of testing/synctest.
package memnet

import (
	"context"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/network"
)

// firstPort is the first port that a Net picks. It never picks a port twice.
const firstPort = 10_000

// Net connects hosts. It is safe for concurrent use.
type Net struct {
	bufferSize int

	mu       sync.Mutex // guards the network and all of its hosts, listeners and connections
	hosts    map[netip.Addr]*Host
	links    map[[2]netip.Addr]*link
	lastPort uint16
}

// New returns a network whose connections buffer bufferSize bytes in each direction.
func New(bufferSize int) *Net {
	return &Net{bufferSize: bufferSize, hosts: map[netip.Addr]*Host{}, links: map[[2]netip.Addr]*link{}, lastPort: firstPort - 1}
}

// Host is a machine with one IP address. It implements network.Network.
type Host struct {
	net       *Net
	ip        netip.Addr
	listeners map[uint16]*listener
}

// Host returns the host with an IP address, and creates it if necessary.
func (n *Net) Host(ip string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	addr := netip.MustParseAddr(ip)
	if n.hosts[addr] == nil {
		n.hosts[addr] = &Host{net: n, ip: addr, listeners: map[uint16]*listener{}}
	}
	return n.hosts[addr]
}

// link is the path between two hosts.
type link struct {
	cut     bool
	delay   time.Duration
	rate    int
	changed sync.Cond // wakes the dials and connections that use the link
}

func (n *Net) link(a, b netip.Addr) *link {
	if b.Less(a) {
		a, b = b, a
	}
	key := [2]netip.Addr{a, b}
	if n.links[key] == nil {
		n.links[key] = &link{changed: sync.Cond{L: &n.mu}}
	}
	return n.links[key]
}

// Disconnect stops all traffic between two hosts without an error on either side. Dials and data
// wait until Reconnect.
func (h *Host) Disconnect(other *Host) { h.setCut(other, true) }

// Reconnect undoes Disconnect.
func (h *Host) Reconnect(other *Host) { h.setCut(other, false) }

func (h *Host) setCut(other *Host, cut bool) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	l := h.net.link(h.ip, other.ip)
	l.cut = cut
	l.changed.Broadcast()
}

// pickPort returns a port on which h does not listen. Connections are not looked up by their
// address, so a long test can use their ports again.
func (n *Net) pickPort(h *Host) uint16 {
	for {
		n.lastPort = max(n.lastPort+1, firstPort)
		if h.listeners[n.lastPort] == nil {
			return n.lastPort
		}
	}
}

// Listen binds the port of address on the host's own IP address.
func (h *Host) Listen(address string) (network.Listener, error) {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	addr, err := netip.ParseAddrPort(net.JoinHostPort(h.ip.String(), port))
	if err != nil {
		return nil, err
	}
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if addr.Port() == 0 {
		addr = netip.AddrPortFrom(h.ip, h.net.pickPort(h))
	}
	if h.listeners[addr.Port()] != nil {
		return nil, opError("listen", addr, os.NewSyscallError("bind", syscall.EADDRINUSE))
	}
	l := &listener{host: h, addr: addr, changed: sync.Cond{L: &h.net.mu}}
	h.listeners[addr.Port()] = l
	return l, nil
}

// DialContext connects to an IP address and port. A host refuses connections to a port without a
// listener. A dial to an address without a host blocks until ctx is done.
func (h *Host) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	path := n.link(h.ip, to.Addr())
	defer context.AfterFunc(ctx, func() { wake(&path.changed) })()
	for ctx.Err() == nil && (path.cut || n.hosts[to.Addr()] == nil) {
		path.changed.Wait()
	}
	if err := ctx.Err(); err != nil {
		return nil, opError("dial", to, err)
	}
	l := n.hosts[to.Addr()].listeners[to.Port()]
	if l == nil {
		return nil, opError("dial", to, os.NewSyscallError("connect", syscall.ECONNREFUSED))
	}
	client, server := newConns(path, n.bufferSize, netip.AddrPortFrom(h.ip, n.pickPort(h)), to)
	l.backlog = append(l.backlog, server)
	l.changed.Signal()
	return client, nil
}

func wake(c *sync.Cond) {
	c.L.Lock()
	defer c.L.Unlock()
	c.Broadcast()
}

func opError(op string, addr netip.AddrPort, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Addr: net.TCPAddrFromAddrPort(addr), Err: err}
}

// listener queues connections until they are accepted, as the kernel does.
type listener struct {
	host    *Host
	addr    netip.AddrPort
	backlog []*conn
	closed  bool
	changed sync.Cond
}

func (l *listener) Network() network.Network { return l.host }
func (l *listener) Addr() net.Addr           { return net.TCPAddrFromAddrPort(l.addr) }

func (l *listener) Accept() (net.Conn, error) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	for !l.closed && len(l.backlog) == 0 {
		l.changed.Wait()
	}
	if l.closed {
		return nil, opError("accept", l.addr, net.ErrClosed)
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

func (l *listener) Close() error {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	if l.closed {
		return opError("close", l.addr, net.ErrClosed)
	}
	l.closed = true
	delete(l.host.listeners, l.addr.Port())
	for _, c := range l.backlog {
		c.closeLocked()
	}
	l.backlog = nil
	l.changed.Broadcast()
	return nil
}
