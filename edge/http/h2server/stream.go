package h2server

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"

	"github.com/guardyn-edge/guardyn/edge/http/flow"
)

var (
	errClientGone   = errors.New("the client closed the stream")
	errFinished     = errors.New("the handler has returned")
	errWriteTimeout = fmt.Errorf("the client does not accept the response: %w", os.ErrDeadlineExceeded)
)

// Stream is one request. It implements [http.ResponseWriter] and [http.Flusher].
type Stream struct {
	conn          *conn
	id            uint32
	request       http.Request
	requestHeader http.Header
	headerSize    int
	oversized     bool
	body          *body // nil if the headers ended the request
	response

	gone  atomic.Bool
	leave atomic.Pointer[func()]
	wake  chan struct{} // signals a blocked write to look again

	// The connection's mutex guards the fields below.
	opened    time.Duration
	receiving bool  // the client has not ended the request
	responded bool  // the final response headers are queued
	credit    int64 // the send window, less the connection's initial window
	queued    int64 // bytes of the response body
	priority  priority
	purpose   purpose
	overtaken time.Duration // how long other streams have gone first
	inTurn    bool          // in conn.senders
	blocked   bool          // a write waits for wake
	err       error         // set once the stream is closed
	// lastData is the offset of the latest DATA frame in the output buffer numbered lastBatch, or -1.
	lastData  int
	lastBatch uint64
}

func (c *conn) newStream(id uint32) *Stream {
	s, ok := c.server.streams.Get().(*Stream)
	if !ok {
		s = &Stream{requestHeader: make(http.Header, 8), wake: make(chan struct{}, 1)}
		s.header = make(http.Header, 8)
	}
	s.conn, s.id, s.length, s.stall, s.lastData = c, id, -1, c.server.config.WriteStall, -1
	return s
}

func (s *Stream) recycle() {
	pool := &s.conn.server.streams
	if len(s.requestHeader) > fewFields || len(s.header) > fewFields || s.headerSize > maxFrame {
		return
	}
	clear(s.requestHeader)
	clear(s.header)
	*s = Stream{requestHeader: s.requestHeader, wake: s.wake, response: response{header: s.header, fields: emptied(s.fields)}}
	pool.Put(s)
}

// Peer returns the remote IP address, or the zero Addr for a non-IP connection.
func (s *Stream) Peer() netip.Addr { return s.conn.peer }

// NetConn returns the connection that was passed to [Server.ServeConn].
func (s *Stream) NetConn() net.Conn { return s.conn.nc }

// Oversized reports whether the request has more or larger headers than the limits allow. Some are
// then missing, and the handler must respond with 431.
func (s *Stream) Oversized() bool { return s.oversized }

// SetWriteStall replaces Config.WriteStall for this response.
func (s *Stream) SetWriteStall(d time.Duration) {
	s.stall = d
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.conn.writeStall = max(s.conn.writeStall, d)
}

// SetAccount lets the window of the request body grow at the expense of a. Call it before reading.
func (s *Stream) SetAccount(a flow.Account) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	if s.body != nil {
		s.body.window.Account = a
	}
}

// Gone reports whether the stream was reset or its connection closed.
func (s *Stream) Gone() bool { return s.gone.Load() }

// OnLeave registers f to be called once when the stream is gone, or immediately if it already is. A
// nil f clears the registration. f may run on another goroutine, even after a concurrent
// OnLeave(nil) returns.
func (s *Stream) OnLeave(f *func()) {
	s.leave.Store(f)
	if f != nil && s.gone.Load() && s.leave.CompareAndSwap(f, nil) {
		(*f)()
	}
}

// Attend does nothing. Unlike in HTTP/1.1, the connection is always being read.
func (s *Stream) Attend() {}

// run serves the request, and then sends the output unless another goroutine does.
func (s *Stream) run() {
	c := s.conn
	defer c.jobs.Done()
	complete := s.handle() && s.prepareEnd()
	c.mu.Lock()
	s.finish(complete)
	c.handlers--
	c.headerMemory -= s.headerSize
	c.startHandlers()
	flush := c.claimFlush()
	c.mu.Unlock()
	s.recycle()
	if flush {
		c.run()
	}
}

// handle calls the handler, and reports whether it returned without panicking.
func (s *Stream) handle() (returned bool) {
	config := &s.conn.server.config
	defer func() {
		if what := recover(); what != nil && what != http.ErrAbortHandler && config.Logger != nil {
			config.Logger.Error("a request's handler panicked", "client", s.conn.remote, "panic", what, "stack", string(debug.Stack()))
		}
	}()
	config.Handler(s, &s.request)
	return true
}

// finish ends or resets the response without waiting. Like the methods below, it requires the
// connection's mutex.
func (s *Stream) finish(complete bool) {
	c := s.conn
	if s.err != nil {
		return
	}
	if !complete {
		c.sendReset(s.id, http2.ErrCodeInternal)
	} else if s.sendEnd(); s.receiving {
		c.stopUploadLater(s.id)
	}
	c.budget.earn(streamCost)
	s.close(errFinished)
	if s.closes {
		c.announceClose()
	}
}

// abort closes a stream whose handler has not finished, and tells the handler.
func (s *Stream) abort(err error) {
	c := s.conn
	s.gone.Store(true)
	if leave := s.leave.Swap(nil); leave != nil {
		go (*leave)()
	}
	if i := slices.Index(c.unstarted, s); i >= 0 {
		c.unstarted = slices.Delete(c.unstarted, i, i+1)
		c.headerMemory -= s.headerSize
	}
	s.signal()
	s.close(err)
}

func (s *Stream) close(err error) {
	s.err = err
	s.leaveTurn()
	if b := s.body; b != nil {
		b.discard(err)
		b.stream = nil
	}
	delete(s.conn.streams, s.id)
	s.conn.noteIdle()
}

func (s *Stream) window() int64 { return s.conn.initialWindow + s.credit }

func (s *Stream) signal() {
	if s.blocked {
		s.blocked = false
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

func (s *Stream) leaveTurn() {
	s.conn.senders.leave(s)
	s.conn.signalNextSender()
}

// takeTurn reports whether s may queue a frame now. Otherwise s is signalled when it may.
func (s *Stream) takeTurn(room int) bool {
	c := s.conn
	if room > 0 && len(c.senders.waiting) == 0 {
		return true
	}
	c.senders.join(s)
	if room <= 0 {
		return false
	}
	if next := c.senders.next(); next != s {
		next.signal()
		return false
	}
	c.senders.take(s)
	return true
}

// wait releases the mutex until the stream is signalled. If *deadline passes first, it resets the
// stream. A zero deadline is set to the write timeout.
func (s *Stream) wait(deadline *time.Duration) {
	c, now := s.conn, s.conn.server.now()
	if *deadline == 0 {
		*deadline = now + s.stall
	}
	if now >= *deadline {
		c.sendReset(s.id, http2.ErrCodeInternal)
		s.abort(errWriteTimeout)
		c.flushSoon()
		return
	}
	c.flushSoon()
	s.blocked = true
	c.mu.Unlock()
	timer := time.NewTimer(*deadline - now)
	select {
	case <-s.wake:
	case <-timer.C:
	}
	timer.Stop()
	c.mu.Lock()
	s.blocked = false
}

// awaitBacklog waits while the output buffer is too large for more headers.
func (s *Stream) awaitBacklog() {
	for deadline := time.Duration(0); s.err == nil && s.conn.out.len() >= maxBacklog; {
		s.wait(&deadline)
	}
}

// sendData queues p as flow control permits. Streams that wait for the connection take turns.
func (s *Stream) sendData(p []byte) (sent int, err error) {
	c := s.conn
	var deadline time.Duration
	queued := c.queued
	for progress := 0; sent < len(p) && s.err == nil; {
		if s.window() <= 0 {
			s.leaveTurn()
			s.wait(&deadline)
			continue
		}
		room := c.room() // read once, because the flusher can resize the buffer at any time
		if !s.takeTurn(room) {
			// The turn of a stream can take long while the connection makes enough progress for all.
			if c.queued-queued >= int64(minProgress*len(c.senders.waiting)) {
				queued, deadline = c.queued, 0
			}
			s.wait(&deadline)
			continue
		}
		n := min(len(p)-sent, room, int(s.window()))
		s.lastData, s.lastBatch = c.out.len(), c.batch
		c.queueData(s.id, p[sent:sent+n])
		s.credit -= int64(n)
		c.sendWindow -= int64(n)
		s.queued += int64(n)
		c.queued += int64(n)
		c.budget.earn(n / bytesPerCredit)
		if sent, progress = sent+n, progress+n; progress >= minProgress {
			progress, queued, deadline = 0, c.queued, 0
		}
	}
	c.signalNextSender()
	c.budget.earn(dataCredit) // once, so that a client cannot earn it with tiny windows
	return sent, s.err
}
