package edgehost

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

const (
	// http3Retry is the time between attempts to bind the UDP port.
	http3Retry = time.Second
	// http3Reminder is the time between warnings about that port. It exceeds the default drain
	// timeout, for which a process that is being replaced may keep the port.
	http3Reminder = 10 * time.Minute
)

// http3Listener opens the UDP port once a zone uses HTTP/3, and keeps trying if that fails.
//
// Unlike the node's other sockets, this one is not inherited in a restart. Two processes that read
// from it would each receive packets of the other's connections.
type http3Listener struct {
	zones   atomic.Int64 // in the live view, with the http3 setting
	wanted  chan struct{}
	want    func() // closes wanted
	serving atomic.Bool
}

func newHTTP3Listener() *http3Listener {
	l := &http3Listener{wanted: make(chan struct{})}
	l.want = sync.OnceFunc(func() { close(l.wanted) })
	return l
}

func (l *http3Listener) swapped(before, after *edge.View) {
	var added int64
	after.Changed(before, func(was, now *edge.Zone) {
		if was != nil && was.Config.Settings.HTTP3 {
			added--
		}
		if now != nil && now.Config.Settings.HTTP3 {
			added++
		}
	})
	if l.zones.Add(added) > 0 {
		l.want()
	}
}

// run binds a socket and serves on it, until serve returns nil or ctx is done. replacing is set if
// another process of this node may still have the port.
func (l *http3Listener) run(ctx context.Context, log *slog.Logger, replacing bool, bind func() (net.PacketConn, error), serve func(net.PacketConn) error) {
	var warnAt time.Time
	for ; ctx.Err() == nil; wait.Sleep(ctx, http3Retry) {
		if l.zones.Load() == 0 {
			continue
		}
		socket, err := bind()
		if err == nil {
			log.Info("serving HTTP/3")
			l.serving.Store(true)
			err = serve(socket)
			l.serving.Store(false)
			if replacing = false; err == nil {
				return
			}
			warnAt = time.Time{}
		}
		switch {
		case time.Now().Before(warnAt):
			continue
		case replacing && errors.Is(err, syscall.EADDRINUSE):
			log.Info("HTTP/3 starts when the previous process has released the UDP port")
		default:
			log.Warn("cannot serve HTTP/3; clients use TCP instead", "error", err,
				"fix", "free the UDP port and allow the node to bind it, or set GUARDYN_HTTP3_PORT=off")
		}
		replacing, warnAt = false, time.Now().Add(http3Reminder)
	}
}

// offersHTTP3 reports whether the node's settings allow HTTP/3.
func (c EdgeConfig) offersHTTP3() bool {
	// A balancer that sends PROXY headers carries only TCP, unless the operator names a UDP port.
	return c.HTTPSAddr != "" && c.Network == nil && (c.HTTP3Port > 0 || c.HTTP3Port == 0 && len(c.ProxyProtocolFrom) == 0)
}

// serveHTTP3 serves HTTP/3 on the address of HTTPS until the web server has ended its connections.
func serveHTTP3(ctx context.Context, e *Edge) {
	select {
	case <-ctx.Done():
		return
	case <-e.http3.wanted:
	}
	if !e.cfg.offersHTTP3() {
		if e.cfg.HTTP3Port == 0 && e.cfg.HTTPSAddr != "" && len(e.cfg.ProxyProtocolFrom) > 0 {
			e.cfg.Logger.Warn("HTTP/3 is off because the node is behind a TCP load balancer",
				"fix", "set GUARDYN_HTTP3_PORT to a UDP port that reaches the node with the client's address, or to off")
		}
		return
	}
	// The configured address may have port 0, and the bound one may have another family.
	host, _, _ := net.SplitHostPort(e.cfg.HTTPSAddr)
	_, port, _ := net.SplitHostPort(e.HTTPSAddr())
	address := net.JoinHostPort(host, port)
	network := strings.Replace(localhost.Network(address), "tcp", "udp", 1)
	advertised := cmp.Or(uint16(e.cfg.HTTP3Port), netip.MustParseAddrPort(e.HTTPSAddr()).Port())
	resetKey := sha256.Sum256([]byte("guardyn/quic-reset/v1\x00" + e.cfg.Token))
	e.http3.run(ctx, e.cfg.Logger.With("address", address, "advertised_port", advertised), e.cfg.Restart.Previous.Serving,
		func() (net.PacketConn, error) { return net.ListenPacket(network, address) },
		func(socket net.PacketConn) error { return e.web.ServeHTTP3(socket, advertised, resetKey) })
}
