package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/network"
)

// settleTime is how long Drain continues to answer on open TCP connections.
const settleTime = 5 * time.Second

// Sockets returns the sockets that Listen bound, for sharing with another process.
func (s *Server) Sockets() (tcp net.Listener, udp []*net.UDPConn) {
	for i := range s.udp {
		udp = append(udp, s.udp[i].conn)
	}
	return s.tcp.listener, udp
}

// Adopt is an alternative to Listen that uses sockets that are already bound to one address. Close
// closes them, even if Adopt fails.
func (s *Server) Adopt(tcp net.Listener, udp []*net.UDPConn) error {
	s.setSockets(tcp, udp)
	if _, simulated := tcp.(network.Listener); simulated {
		s.addr = tcp.Addr().(*net.TCPAddr).AddrPort()
		return nil
	}
	if tcp == nil || len(udp) == 0 {
		return errors.New("dns: both a TCP socket and a UDP socket must be inherited")
	}
	bound := udp[0].LocalAddr().(*net.UDPAddr).AddrPort()
	s.addr = netip.AddrPortFrom(bound.Addr().Unmap(), bound.Port())
	for _, conn := range udp {
		family := "udp6"
		if conn.LocalAddr().(*net.UDPAddr).IP.To4() != nil {
			family = "udp4"
		}
		raw, err := conn.SyscallConn()
		if err == nil {
			err = udpControl(family, "", raw)
		}
		if err != nil {
			return fmt.Errorf("dns: configure the socket on %s: %w", s.addr, err)
		}
	}
	return nil
}

func (s *Server) setSockets(tcp net.Listener, udp []*net.UDPConn) {
	s.tcp.listener = tcp
	s.udp = make([]udpSocket, len(udp))
	for i, conn := range udp {
		// The kernel may grant smaller buffers.
		_ = conn.SetReadBuffer(udpBuffer)
		_ = conn.SetWriteBuffer(udpBuffer)
		s.udp[i].conn = conn
	}
}

// Drain leaves new queries to another server that shares the sockets. It answers the datagrams that
// it has read, gives TCP connections a few seconds to finish, and then calls Close.
func (s *Server) Drain(ctx context.Context) {
	defer s.Close()
	if !s.addr.IsValid() {
		return
	}
	s.draining.Store(true)
	_ = s.tcp.listener.Close()
	for i := range s.udp {
		_ = s.udp[i].conn.SetReadDeadline(time.Unix(1, 0))
	}
	select {
	case <-s.ctx.Done():
	case <-ctx.Done():
	case <-time.After(settleTime):
	}
}
