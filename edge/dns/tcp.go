package dns

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/edge/capacity"
	"github.com/guardyn-edge/guardyn/internal/sys/socket"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

const (
	// bufferSize is the size of each connection's read and write buffers. Longer queries are read
	// incrementally, so a length prefix alone cannot force an allocation.
	bufferSize = 4096
	// errorPause is the retry delay after a socket error, such as running out of file descriptors.
	errorPause = 50 * time.Millisecond
)

// tcpListener is the TCP side of a server.
type tcpListener struct {
	listener net.Listener
	slots    *capacity.Conns
	counters counters
	accepted atomic.Uint64
	refused  atomic.Uint64

	mu        sync.Mutex
	conns     map[net.Conn]struct{}
	perSource map[netip.Addr]int
	closed    bool
}

func newSlots(c *Config) *capacity.Conns {
	slots := capacity.ConnConfig{Max: c.MaxConnections, Limit: problem.DNSLimit, Problems: c.Problems, Now: time.Now}
	if fit := capacity.Files(c.MaxOpenFiles).Minor(slots.Max); fit < slots.Max {
		slots.Max, slots.Limit = fit, problem.OpenFileLimit
	}
	return capacity.NewConns(slots)
}

// reclaimable implements capacity.Conn.
type reclaimable struct{ conn net.Conn }

func (r reclaimable) HasInput() bool { return socket.HasInput(r.conn) }
func (r reclaimable) CloseIdle()     { r.conn.Close() }

// tcpBuffers holds the reusable buffers for one connection.
type tcpBuffers struct {
	reader *bufio.Reader
	writer *bufio.Writer
	answer []byte // length prefix and answer; allocated on first use
	r      responder
}

// serveTCP accepts connections until the server closes, then waits for them to finish.
func (s *Server) serveTCP() error {
	var conns sync.WaitGroup
	defer conns.Wait()
	var buffers sync.Pool
	for {
		conn, err := s.tcp.listener.Accept()
		if s.isClosing() {
			if err == nil {
				conn.Close()
			}
			return nil
		}
		if err != nil && s.draining.Load() {
			return nil
		}
		if errors.Is(err, net.ErrClosed) {
			return fmt.Errorf("dns: tcp %s: %w", s.addr, err)
		}
		if err != nil {
			s.config.Logger.Warn("dns: accept failed", "error", err)
			wait.Sleep(s.ctx, errorPause)
			continue
		}
		source := sourceOf(conn)
		if !s.tcp.add(conn, source, &s.config) {
			conn.Close()
			continue
		}
		slot := s.tcp.slots.Admit(source, s.ctx.Done())
		slot.Attach(reclaimable{conn})
		conns.Go(func() {
			defer s.tcp.remove(conn, source)
			defer slot.Release()
			defer s.recoverPanic(&s.tcp.counters)
			b, ok := buffers.Get().(*tcpBuffers)
			if !ok {
				b = &tcpBuffers{
					reader: bufio.NewReaderSize(nil, bufferSize), writer: bufio.NewWriterSize(nil, bufferSize),
					r: responder{nsid: []byte(s.config.NSID)},
				}
			}
			s.serveConn(conn, slot, b)
			buffers.Put(b)
		})
	}
}

// serveConn answers a connection's queries in order (RFC 7766 §6.2.1). Answers to pipelined queries
// are flushed together.
func (s *Server) serveConn(conn net.Conn, slot *capacity.Slot, b *tcpBuffers) {
	b.reader.Reset(conn)
	b.writer.Reset(conn)
	defer b.reader.Reset(nil)
	defer b.writer.Reset(nil)
	client := clientOf(conn)
	end := time.Now().Add(s.config.ConnectionTimeout)
	for !s.isClosing() {
		if err := conn.SetDeadline(earlier(time.Now().Add(s.config.IdleTimeout), end)); err != nil {
			return
		}
		// Check again: SetDeadline may have overwritten the expired deadline that Close uses to
		// wake readers.
		if s.isClosing() {
			return
		}
		message, err := readMessage(b.reader)
		if err != nil {
			return
		}
		if !s.answerTCP(conn, slot, b, client, message) {
			break
		}
		if b.reader.Buffered() == 0 && s.tcp.slots.TakeWanted() {
			break
		}
	}
	b.writer.Flush()
}

// answerTCP answers one message, and reports whether the connection can continue.
func (s *Server) answerTCP(conn net.Conn, slot *capacity.Slot, b *tcpBuffers, client netip.Addr, message []byte) bool {
	slot.Begin()
	defer func() { slot.End(time.Now(), 0, false) }()
	if slot.Reclaimed() {
		return false
	}
	s.tcp.counters.queries.Add(1)
	if cap(b.answer) == 0 {
		b.answer = make([]byte, 2, 2+tcpSize)
	}
	b.r.now = s.config.Now()
	answer := b.r.respond(&s.config, client, overTCP, message, b.answer[2:2])
	if b.r.task != noTask {
		answer = s.runTask(conn, b, client)
	} else if answer == nil {
		s.tcp.counters.ignored.Add(1)
		return false
	}
	if s.count(&b.r, &s.tcp.counters); answer == nil {
		s.tcp.counters.sendErrors.Add(1)
		return false
	}
	s.tcp.counters.made(&b.r.message)
	b.write(answer)
	if !holdsMessage(b.reader) && b.writer.Flush() != nil {
		s.tcp.counters.sendErrors.Add(1)
		return false
	}
	return true
}

// write buffers a message with its length prefix. Errors appear at the next Flush.
func (b *tcpBuffers) write(message []byte) {
	b.answer = append(binary.BigEndian.AppendUint16(b.answer[:0], uint16(len(message))), message...)
	b.writer.Write(b.answer)
}

// runTask runs an update or transfer. It returns the last message to send, or nil if the client is gone.
func (s *Server) runTask(conn net.Conn, b *tcpBuffers, client netip.Addr) (last []byte) {
	r := &b.r
	if b.writer.Flush() != nil { // earlier answers must not wait
		return nil
	}
	extend := func() { _ = conn.SetWriteDeadline(time.Now().Add(s.config.IdleTimeout)) } // a failure shows in Flush
	defer extend()
	if r.task == transferTask {
		return s.transfer(r, func(message []byte) error {
			extend()
			b.write(message)
			return b.writer.Flush()
		})
	}
	if finish := s.startUpdate(r, client); finish != nil {
		finish(s.ctx, r)
		r.now = s.config.Now()
	}
	return r.finish()
}

// readMessage reads a length-prefixed message. The result is valid until the next read.
func readMessage(r *bufio.Reader) ([]byte, error) {
	prefix, err := r.Peek(2)
	if err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint16(prefix))
	if 2+n > r.Size() {
		if _, err := r.Discard(2); err != nil {
			return nil, err
		}
		message, err := io.ReadAll(io.LimitReader(r, int64(n)))
		if err == nil && len(message) < n {
			err = io.ErrUnexpectedEOF
		}
		return message, err
	}
	message, err := r.Peek(2 + n)
	if err != nil {
		return nil, err
	}
	_, err = r.Discard(2 + n) // discarding buffered bytes cannot fail or move them
	return message[2:], err
}

// holdsMessage reports whether a complete message is buffered.
func holdsMessage(r *bufio.Reader) bool {
	if r.Buffered() < 2 {
		return false
	}
	prefix, err := r.Peek(2)
	return err == nil && r.Buffered() >= 2+int(binary.BigEndian.Uint16(prefix))
}

// add registers conn. It returns false if the listener is closed or the source has reached its limit.
func (t *tcpListener) add(conn net.Conn, source netip.Addr, c *Config) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || t.perSource[source] >= c.MaxConnectionsPerSource {
		t.refused.Add(1)
		return false
	}
	t.accepted.Add(1)
	t.conns[conn] = struct{}{}
	t.perSource[source]++
	return true
}

// remove unregisters conn before closing it, so a client that sees the close can reconnect within
// its limit.
func (t *tcpListener) remove(conn net.Conn, source netip.Addr) {
	defer conn.Close()
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.conns, conn)
	if t.perSource[source]--; t.perSource[source] == 0 {
		delete(t.perSource, source)
	}
}

func (t *tcpListener) open() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.conns)
}

// close stops accepting and wakes idle connections. Busy connections close after their current
// answer.
func (t *tcpListener) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	if t.listener != nil {
		t.listener.Close()
	}
	for conn := range t.conns {
		if c, ok := conn.(*net.TCPConn); ok {
			c.SetReadDeadline(time.Unix(1, 0))
		}
	}
}

// sourceOf returns the key for the per-source limit: the IPv4 address or IPv6 /64.
func sourceOf(conn net.Conn) netip.Addr {
	a := clientOf(conn)
	if a.Is6() {
		return netip.PrefixFrom(a, 64).Masked().Addr()
	}
	return a
}

func clientOf(conn net.Conn) netip.Addr {
	if a, ok := conn.RemoteAddr().(*net.TCPAddr); ok {
		return clientAddr(a.AddrPort())
	}
	return netip.Addr{}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
