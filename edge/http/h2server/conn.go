package h2server

import (
	"crypto/tls"
	"errors"
	"io"
	"math"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/guardyn-edge/guardyn/edge/http/flow"
)

// phase is a connection's progress towards closing.
type phase uint8

const (
	serving phase = iota
	// announced means that the client was told to open no more streams. Those that it has already
	// sent are still served (RFC 9113 §6.8).
	announced
	// draining means that only the open streams are served.
	draining
	// ended means that no more frames are queued. The connection half-closes after the last one.
	ended
)

// never is a deadline that is not set.
const never = time.Duration(math.MaxInt64)

// conn is a client connection. Its times are readings of Server.now.
type conn struct {
	server *Server
	nc     net.Conn
	raw    net.Conn // beneath TLS, so that closing it never blocks
	tls    *tls.ConnectionState
	peer   netip.Addr
	remote string
	// framer reads on the connection's goroutine, and writes to out while mu is held.
	framer *http2.Framer
	head   headReader
	// headDeadline is when the preface or the header block being read must be complete.
	headDeadline atomic.Int64
	jobs         sync.WaitGroup // running handlers and the flusher

	mu           sync.Mutex
	streams      map[uint32]*Stream // open or half-closed
	lastStream   uint32             // the highest that the client has used
	lastServed   uint32             // the highest that is served, once draining
	abandoned    []uint32           // recently reset by the server; the client may not know yet
	answered     []upload           // in order of their deadlines
	unstarted    []*Stream
	earlyUpdates []earlyUpdate
	handlers     int
	headerMemory int
	received     int // since the connection's window was last renewed
	budget       budget
	output

	phase     phase
	hurried   bool // it closes as soon as its output is sent
	timer     *time.Timer
	lastFrame time.Duration
	began     time.Duration
	roundTrip time.Duration // 0 until the client has acknowledged the settings
	idleSince time.Duration
	phaseEnds time.Duration // when the announced or ended phase stops waiting for the client
}

func newConn(s *Server, nc net.Conn) *conn {
	now := s.now()
	c := &conn{
		server: s, nc: nc, raw: nc, remote: nc.RemoteAddr().String(), streams: make(map[uint32]*Stream),
		began: now, idleSince: now, phaseEnds: never, lastServed: math.MaxInt32,
	}
	if t, ok := nc.(*tls.Conn); ok {
		state := t.ConnectionState()
		c.raw, c.tls = t.NetConn(), &state
	}
	if p, err := netip.ParseAddrPort(c.remote); err == nil {
		c.peer = p.Addr().Unmap().WithZone("")
	}
	c.framer = http2.NewFramer(&c.out, nc)
	c.framer.SetMaxReadFrameSize(maxFrame)
	c.framer.SetReuseFrames()
	c.head.init(headLimit(s.config.MaxHead))
	c.encoder = hpack.NewEncoder(&c.block)
	c.sendWindow, c.initialWindow = defaultWindow, defaultWindow
	c.writeBegan, c.writeStall = never, s.config.WriteStall
	c.headDeadline.Store(int64(now + s.config.HeaderTimeout))
	c.timer = time.AfterFunc(never, c.tick)

	_ = c.framer.WriteSettings(
		http2.Setting{ID: http2.SettingMaxConcurrentStreams, Val: maxStreams},
		http2.Setting{ID: http2.SettingInitialWindowSize, Val: streamWindow},
		http2.Setting{ID: http2.SettingMaxHeaderListSize, Val: uint32(c.head.limit.decoded())},
		http2.Setting{ID: http2.SettingNoRFC7540Priorities, Val: 1},
	)
	_ = c.framer.WriteWindowUpdate(0, connWindow-defaultWindow)
	return c
}

// serve reads frames until the connection ends, and then waits for its handlers.
func (c *conn) serve() {
	c.tick()
	c.mu.Lock()
	c.flushSoon()
	c.mu.Unlock()

	failure, failed := errors.AsType[*ConnError](c.readFrames())
	c.mu.Lock()
	if failed = failed && c.phase != ended; failed {
		_ = c.framer.WriteGoAway(min(c.lastStream, c.lastServed), failure.Code, []byte(failure.Reason))
		c.end(farewell)
	}
	c.phase = ended
	for _, s := range c.streams {
		s.abort(errClientGone)
	}
	c.mu.Unlock()
	if failed {
		if report := c.server.config.Failed; report != nil {
			report(c.peer, failure)
		}
		// Closing with unread input would send a TCP reset, which can destroy the GOAWAY frame.
		_, _ = io.CopyN(io.Discard, c.nc, flow.MaxWindow)
	}
	c.raw.Close()
	c.mu.Lock()
	c.broken = true
	c.timer.Stop()
	c.mu.Unlock()
	c.jobs.Wait()
}

// closingPing is the payload of the server's only PING frame. It sends none to test liveness, because
// that would wait behind the data of a slow download. Timeouts and TCP keep-alive find dead peers.
var closingPing = [8]byte{1}

// announceClose begins a graceful close. When the client acknowledges the PING, no request is in
// transit. Like all methods below except tick, it requires mu.
func (c *conn) announceClose() {
	if c.phase != serving {
		return
	}
	c.enter(announced, farewell)
	_ = c.framer.WriteGoAway(math.MaxInt32, http2.ErrCodeNo, nil)
	_ = c.framer.WritePing(false, closingPing)
	c.flushSoon()
}

// drain tells the client which streams will be served.
func (c *conn) drain() {
	c.phase, c.phaseEnds, c.lastServed = draining, never, c.lastStream
	_ = c.framer.WriteGoAway(c.lastServed, http2.ErrCodeNo, nil)
	c.flushSoon()
	c.noteIdle()
}

// noteIdle starts the idle timeout, or ends a draining connection, if no stream is open.
func (c *conn) noteIdle() {
	switch {
	case len(c.streams) > 0:
	case c.phase == draining:
		c.end(never)
	default:
		c.idleSince = c.server.now()
	}
}

// end sends the remaining output, and closes the connection after at most wait.
func (c *conn) end(wait time.Duration) {
	c.enter(ended, wait)
	c.flushSoon()
}

func (c *conn) enter(p phase, wait time.Duration) {
	now := c.server.now()
	c.phase, c.phaseEnds = p, now+min(wait, never-now)
	c.timer.Reset(0)
}

// tick enforces the timeouts. It runs at least as often as the header, idle and write timeouts, so a
// request can set those deadlines without resetting the timer.
func (c *conn) tick() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.broken {
		return
	}
	config, now := &c.server.config, c.server.now()
	next := now + min(config.HeaderTimeout, config.IdleTimeout, config.WriteStall)
	passed := func(deadline time.Duration) bool {
		if deadline > now {
			next = min(next, deadline)
		}
		return deadline <= now
	}
	for c.phase != ended && len(c.answered) > 0 && passed(c.answered[0].deadline) {
		c.stopOldestUpload()
	}
	switch {
	case c.writeBegan != never && passed(c.writeBegan+c.writeStall):
		c.raw.Close()
	case c.phase == ended:
		if passed(c.phaseEnds) {
			c.raw.Close()
		}
	case passed(time.Duration(c.headDeadline.Load())):
		c.raw.Close()
	case passed(c.phaseEnds):
		if c.drain(); c.phase == ended {
			return // end has set the timer
		}
	case len(c.streams) == 0 && passed(c.idleSince+config.IdleTimeout) && c.phase == serving:
		c.announceClose()
		return
	}
	c.timer.Reset(next - now)
}
