package web

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// settleTime is how long Drain lets a new or idle connection send one more request.
const settleTime = 5 * time.Second

// Adopt is an alternative to Listen that takes ownership of existing listeners. secure may be nil.
func (s *Server) Adopt(plain, secure net.Listener) {
	// Set the network now, because package traffic can send requests to origins before Serve runs.
	if l, simulated := plain.(network.Listener); simulated {
		s.origins.UseNetwork(l.Network())
	}
	s.plain, s.secure = []*listener{newListener(plain, s.conns, "")}, nil
	if secure != nil {
		s.secure = []*tlsListener{newTLSListener(secure, s, "")}
	}
}

// AdoptSitePort takes ownership of a further listener, which serves only the site with the given host
// in lower case. The site also serves the other names of its zone there, and those of no zone. Call it
// after Listen or Adopt, and before Serve.
func (s *Server) AdoptSitePort(l net.Listener, host string, useTLS bool) {
	s.hasSitePorts = true
	if useTLS {
		s.secure = append(s.secure, newTLSListener(l, s, host))
		return
	}
	s.plain = append(s.plain, newListener(l, s.conns, host))
}

// Drain moves clients to another server that shares the listening sockets. It stops accepting,
// closes each connection after its next response, and waits until none is left or ctx is done.
// Unlike a shutdown, it also waits for connections that have not sent a request yet, and for tunnels
// other than the WebSockets of HTTP/3. Serve continues until its own context is done.
func (s *Server) Drain(ctx context.Context) {
	s.draining.Store(true)
	s.http3.drain()
	s.ports.closeListeners()
	for _, l := range s.plain {
		_ = l.Close()
	}
	for _, l := range s.secure {
		// Close only the socket: a connection that was just accepted must still be served.
		_ = l.listener.Close()
	}
	s.http1.DisableKeepAlives()
	s.http2.DisableKeepAlives()
	settle, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	s.conns.awaitEmpty(settle)

	var closing sync.WaitGroup
	closing.Go(func() { _ = s.http1.Shutdown(ctx) })
	_ = s.http2.Shutdown(ctx)
	closing.Wait()
	s.conns.awaitEmpty(ctx)
}

// EndTunnels closes all upgraded connections, event streams and connections to ports, including any that
// open later. They have no natural end, so Drain would otherwise wait for them.
func (s *Server) EndTunnels() { s.tunnels.end() }

// awaitEmpty waits until no connection is open or being accepted, or until ctx is done.
func (s *connSet) awaitEmpty(ctx context.Context) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for (s.accepting.Load() > 0 || s.len() > 0 || s.server.http3.connections.Load() > 0) && ctx.Err() == nil {
		<-tick.C
	}
}

// AwaitLastRequest waits until a draining server gets no further request, or ctx is done.
func (s *Server) AwaitLastRequest(ctx context.Context) {
	// By then, each connection has been closed for new requests, and one that had begun has its headers.
	ctx, cancel := context.WithTimeout(ctx, 2*settleTime+s.config.HeaderTimeout)
	defer cancel()
	for wait.Sleep(ctx, 50*time.Millisecond) {
		// A connection without a tunnel may still bring a request.
		connections := int64(s.conns.len()) + s.http3.connections.Load()
		mayReceive := s.conns.accepting.Load() > 0 || connections > s.conns.slots.WithTunnels()
		if !mayReceive && s.requests.len() == 0 {
			return
		}
	}
}
