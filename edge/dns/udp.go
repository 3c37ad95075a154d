package dns

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime/debug"

	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// readSize is the UDP read buffer size. A query that fills the buffer is ignored.
const readSize = 4096

// udpSocket is one of the sockets that share the address, read by one goroutine.
type udpSocket struct {
	conn     *net.UDPConn
	counters counters
	seconds  pool.Histogram
}

// serveUDP answers queries on u until the server closes.
func (s *Server) serveUDP(u *udpSocket) error {
	for {
		err := s.readUDP(u)
		switch {
		case s.isClosing(), s.draining.Load():
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("dns: udp %s: %w", s.addr, err)
		default:
			s.config.Logger.Warn("dns: udp read failed", "error", err)
			wait.Sleep(s.ctx, errorPause)
		}
	}
}

// readUDP answers queries until a read fails, and returns that error.
func (s *Server) readUDP(u *udpSocket) error {
	b, err := newBatch(u.conn, s.addr.Addr().IsUnspecified())
	if err != nil {
		return err
	}
	r := &responder{nsid: []byte(s.config.NSID)}
	for {
		n, err := b.receive()
		if err != nil {
			return err
		}
		now := s.config.Now()
		r.now = now
		u.counters.queries.Add(uint64(n))
		for i := range n {
			if answer := s.answerUDP(r, &u.counters, b, i); answer != nil {
				b.queue(i, answer)
			}
		}
		if failed := b.send(); failed > 0 {
			u.counters.sendErrors.Add(uint64(failed))
		}
		u.seconds.ObserveEach(s.config.Now().Sub(now), n)
	}
}

// answerUDP builds and counts the answer to message i of b, returning nil if there is nothing to send
// now. It recovers from panics to protect the node and the rest of the batch.
func (s *Server) answerUDP(r *responder, c *counters, b *batch, i int) (answer []byte) {
	defer s.recoverPanic(c)
	message, client := b.message(i)
	buf := r.respond(&s.config, client, overUDP, message, b.room(i))
	if r.task == updateTask {
		if finish := s.startUpdate(r, client); finish != nil {
			s.replyLater(r, c, finish, b.sender(i))
			return nil
		}
		buf = r.finish()
	}
	if buf == nil {
		c.ignored.Add(1)
		return nil
	}
	s.count(r, c)
	if buf = s.limited(r, c, client, r.now, buf); buf != nil {
		c.made(&r.message)
	}
	return buf
}

// clientAddr normalises a client address for prefix matching.
func clientAddr(from netip.AddrPort) netip.Addr { return from.Addr().Unmap().WithZone("") }

// recoverPanic counts and logs a panic, with its stack.
func (s *Server) recoverPanic(c *counters) {
	if p := recover(); p != nil {
		c.panics.Add(1)
		s.config.Logger.Error("dns: panic while answering", "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
	}
}
