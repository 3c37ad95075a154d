package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
)

// listenTries limits the attempts to find an ephemeral port that is free for both UDP and TCP.
const listenTries = 32

// udpBuffer is the requested send and receive buffer size of each UDP socket, in bytes.
const udpBuffer = 1 << 20

// Listen binds the UDP and TCP sockets. The kernel queues queries until Serve is called. On error,
// no socket remains bound.
func (s *Server) Listen() error {
	host, port, err := net.SplitHostPort(s.config.Addr)
	if err != nil {
		return fmt.Errorf("dns: listen on %q: %w", s.config.Addr, err)
	}
	for try := 1; ; try++ {
		err = s.listen(host, port)
		if err == nil {
			return nil
		}
		if port != "0" || try == listenTries || !isInUse(err) {
			return fmt.Errorf("dns: listen on %s: %w", s.config.Addr, err)
		}
	}
}

// listen makes one attempt to bind. It binds TCP first because that port is exclusive, whereas UDP
// sockets could join another server's SO_REUSEPORT group.
func (s *Server) listen(host, port string) error {
	// Without an explicit family, package net treats 0.0.0.0 as dual-stack.
	family := ""
	if a, err := netip.ParseAddr(host); err == nil && a.Is4() {
		family = "4"
	} else if localhost.Network(s.config.Addr) == "tcp6" {
		family = "6"
	}
	listener, err := net.Listen("tcp"+family, net.JoinHostPort(host, port))
	if err != nil {
		return err
	}
	tcpAddr, ok := listener.Addr().(*net.TCPAddr)
	if !ok {
		listener.Close()
		return errors.New("listener address is not a TCP address")
	}
	addr := tcpAddr.AddrPort()
	addr = netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
	conns, err := listenUDP("udp"+family, addr, s.config.Sockets)
	if err != nil {
		listener.Close()
		return err
	}
	s.addr = addr
	s.setSockets(listener, conns)
	return nil
}

// listenUDP opens n sockets on addr, or one if port sharing is unsupported.
func listenUDP(network string, addr netip.AddrPort, n int) (conns []*net.UDPConn, err error) {
	defer func() {
		if err != nil {
			for _, c := range conns {
				c.Close()
			}
			conns = nil
		}
	}()
	// Bind without SO_REUSEPORT first to check that the port is free.
	probe, err := net.ListenUDP(network, net.UDPAddrFromAddrPort(addr))
	if err != nil {
		return nil, err
	}
	if !sharesPort {
		return []*net.UDPConn{probe}, nil
	}
	probe.Close()
	config := net.ListenConfig{Control: udpControl}
	for range n {
		c, err := config.ListenPacket(context.Background(), network, addr.String())
		if err != nil {
			return conns, err
		}
		conn, ok := c.(*net.UDPConn)
		if !ok {
			c.Close()
			return conns, errors.New("socket is not a UDP socket")
		}
		conns = append(conns, conn)
	}
	return conns, nil
}
