// Package dns implements an authoritative DNS server over UDP and TCP. It answers each query from
// the view that is live when the query arrives.
package dns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/perzone"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// Config configures a Server. Live and Addr are required.
type Config struct {
	// Live supplies the current view. Queries get SERVFAIL until it has one.
	Live *edge.Live
	// Confirmed, if not nil, supplies the last view that was not a trial. Transfers then continue
	// during a trial.
	Confirmed *edge.Live
	// State, if not nil, supplies the serials, keys and challenges of zones.
	State *zonedns.Table
	// Addr is the host:port for both UDP and TCP. Port 0 picks a port that is free for both. An
	// empty host listens on all IPv4 and IPv6 addresses.
	Addr string
	// AllowVersion lists the clients allowed to query CHAOS TXT version.guardyn.
	AllowVersion []netip.Prefix
	// NSID is the server identifier (RFC 5001), at most 128 bytes. If empty, none is sent.
	NSID string

	// Update applies a dynamic update, and returns its response code. It is called concurrently, and
	// must return soon after the context is done. If it is nil, updates get NOTIMP.
	Update func(context.Context, zonedns.Update) (rcode int)

	// RateLimit limits UDP answers per second for each name and client prefix (IPv4 /24, IPv6 /64).
	// A network (IPv4 /24, IPv6 /56) gets 20 times as many in total. Clients with a valid server
	// cookie are exempt. The default is 200 and the maximum 100,000. A negative value disables both limits.
	RateLimit int
	// RateLimitSlip sends every nth rate-limited answer truncated instead of dropping it, so that
	// real clients retry over TCP. The default is 2. A negative value drops them all.
	RateLimitSlip int
	// RateLimitExempt lists the clients exempt from rate limiting.
	RateLimitExempt []netip.Prefix

	// Sockets is the number of UDP sockets, at most 64. The default is GOMAXPROCS. Systems without
	// SO_REUSEPORT use one.
	Sockets int
	// MaxConnections limits TCP connections (default 1,024). MaxConnectionsPerSource limits them
	// per IPv4 address or IPv6 /64 (default 32). At the first limit, a new connection replaces an idle
	// one. At the second, it is closed immediately.
	MaxConnections, MaxConnectionsPerSource int
	// MaxOpenFiles, if set, is the process's file descriptor limit. A low one lowers MaxConnections.
	MaxOpenFiles int
	// Problems, if not nil, records that MaxConnections is reached.
	Problems *problem.Board
	// IdleTimeout limits the time to receive and answer each TCP message (default 10s).
	// ConnectionTimeout limits a connection's lifetime (default 2m).
	IdleTimeout, ConnectionTimeout time.Duration

	// Zones, if not nil, counts queries per zone.
	Zones *perzone.Set[ZoneCounts]
	// Traffic, if not nil, samples and counts queries for rollouts. See probe.NewTraffic.
	Traffic *traffic.Recorder
	// Logger receives errors. If nil, nothing is logged.
	Logger *slog.Logger
	// Now is the clock for rate limiting, cookies and signatures. The default is time.Now.
	Now func() time.Time

	signer *signer // set by NewServer
}

const (
	maxNSID    = 128
	maxSockets = 64
)

// Server answers DNS queries on one address. Call Listen and then Serve. A Server cannot be reused.
type Server struct {
	config  Config
	limiter *rateLimiter // nil if rate limiting is disabled
	udp     []udpSocket
	tcp     tcpListener
	addr    netip.AddrPort

	updates   updater
	transfers quota

	// ctx is done once Close is called.
	ctx       context.Context
	cancel    context.CancelFunc
	closeOnce sync.Once
	draining  atomic.Bool
}

// NewServer validates c and returns a server that is not yet listening.
func NewServer(c Config) (*Server, error) {
	if c.Live == nil {
		return nil, errors.New("dns: Live is not set")
	}
	if len(c.NSID) > maxNSID {
		return nil, fmt.Errorf("dns: NSID is %d bytes, but the limit is %d", len(c.NSID), maxNSID)
	}
	if c.RateLimit > rateTicks {
		return nil, fmt.Errorf("dns: rate limit of %d answers per second exceeds the maximum of %d; use a "+
			"negative value to disable the limit", c.RateLimit, rateTicks)
	}
	c.RateLimit = cmp.Or(c.RateLimit, 200)
	c.RateLimitSlip = cmp.Or(c.RateLimitSlip, 2)
	c.Sockets = min(max(cmp.Or(c.Sockets, runtime.GOMAXPROCS(0)), 1), maxSockets)
	c.MaxConnections = cmp.Or(c.MaxConnections, 1024)
	c.MaxConnectionsPerSource = cmp.Or(c.MaxConnectionsPerSource, 32)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, 10*time.Second)
	c.ConnectionTimeout = cmp.Or(c.ConnectionTimeout, 2*time.Minute)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	c.signer = newSigner(runtime.GOMAXPROCS(0), c.RateLimitExempt)
	s := &Server{
		config: c, transfers: quota{perNode: maxTransfers, perZone: maxZoneTransfers},
		updates: updater{
			inFlight:   quota{perNode: maxUpdates, perZone: maxZoneUpdates},
			remembered: quota{perNode: maxRecentUpdates, perZone: maxRecentZoneUpdates},
			byMAC:      map[string]*updateResult{},
		},
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if c.RateLimit > 0 {
		s.limiter = newRateLimiter(c.RateLimit, c.Now())
	}
	s.tcp.perSource = make(map[netip.Addr]int)
	s.tcp.slots = newSlots(&s.config)
	s.tcp.conns = make(map[net.Conn]struct{})
	return s, nil
}

// Addr returns the listening address. It is valid after Listen.
func (s *Server) Addr() netip.AddrPort { return s.addr }

// Serve answers queries until ctx is done or Close is called. It gives in-flight answers up to the
// idle timeout and returns once all its goroutines have exited. It returns an error if a socket
// fails, and nil otherwise.
func (s *Server) Serve(ctx context.Context) error {
	if !s.addr.IsValid() {
		return errors.New("dns: Serve called before Listen")
	}
	stop := context.AfterFunc(ctx, s.Close)
	defer stop()
	failed := make(chan error, len(s.udp)+1)
	var sockets sync.WaitGroup
	for i := range s.udp {
		sockets.Go(func() { failed <- s.serveUDP(&s.udp[i]) })
	}
	sockets.Go(func() { failed <- s.serveTCP() })
	if s.config.State != nil {
		n := &notifier{Server: s}
		sockets.Go(func() { n.run(network.NewContext(s.ctx, network.FromContext(ctx))) })
	}
	var err error
	for range cap(failed) {
		// When one socket stops, stop the rest, unless they are draining.
		if e := <-failed; err == nil {
			err = e
		}
		if !s.draining.Load() {
			s.Close()
		}
	}
	s.updates.replies.Wait() // while draining, the sockets are still open
	s.Close()
	sockets.Wait()
	return err
}

// Close stops the server from reading further queries. It does not wait for Serve to return. It may
// be called at any time and more than once.
func (s *Server) Close() {
	s.closeOnce.Do(func() {
		s.cancel()
		for i := range s.udp {
			s.udp[i].conn.Close()
		}
		s.tcp.close()
	})
}

// isClosing reports whether Close was called.
func (s *Server) isClosing() bool { return isClosed(s.ctx.Done()) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// limited applies response rate limiting to r's answer. It returns the bytes to send, or nil to
// drop it.
func (s *Server) limited(r *responder, c *counters, from netip.Addr, now time.Time, answer []byte) []byte {
	if s.limiter == nil || r.query.verified || contains(s.config.RateLimitExempt, from) {
		return answer
	}
	name := rateName{node: r.node, class: r.message.rcode}
	if r.zone != nil {
		name.apex, name.class = r.zone.Apex(), -1
	}
	if s.limiter.allow(from, name, now) {
		return answer
	}
	slip := s.config.RateLimitSlip
	if n := c.dropped.Load() + c.slipped.Load() + 1; slip > 0 && n%uint64(slip) == 0 {
		if answer = r.refuse(); answer != nil {
			c.slipped.Add(1)
			return answer
		}
	}
	c.dropped.Add(1)
	return nil
}
