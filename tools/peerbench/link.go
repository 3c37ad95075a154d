package main

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"time"
)

// link is a simulated bottleneck. Its values apply to each direction.
type link struct {
	delay time.Duration
	rate  int // bytes a second
	// queue is the longest wait after which a packet is still sent. With 0, none is dropped.
	queue time.Duration
}

// carry copies from src to dst as the link would, and then closes dst. Each read becomes one write.
func (l link) carry(dst io.WriteCloser, src io.Reader) {
	type packet struct {
		data    []byte
		arrives time.Time
	}
	transit := make(chan packet, 1<<16)
	go func() {
		defer close(transit)
		buf, idleAt := make([]byte, 32<<10), time.Now()
		for {
			n, err := src.Read(buf)
			if err != nil {
				return
			}
			if now := time.Now(); idleAt.Before(now) {
				idleAt = now
			}
			if l.queue > 0 && time.Until(idleAt) > l.queue {
				continue
			}
			idleAt = idleAt.Add(time.Duration(n) * time.Second / time.Duration(l.rate))
			transit <- packet{bytes.Clone(buf[:n]), idleAt.Add(l.delay)}
		}
	}()
	for p := range transit {
		time.Sleep(time.Until(p.arrives))
		_, _ = dst.Write(p.data) // the client reports a broken link
	}
	_ = dst.Close()
}

// tools/scripts/bench-peers.sh routes tunAddress to tunDevice, in a network namespace of its own.
const (
	tunDevice  = "slowlink"
	tunAddress = "192.0.2.2"
)

// reflect sends each IPv4 packet from tun back through the link, with its addresses swapped, until
// tun is closed. A client that dials tunAddress thus reaches the same port of 127.0.0.1, and the
// kernel's congestion control sees the bottleneck. Swapping changes no checksum.
func (l link) reflect(tun io.ReadWriteCloser, server netip.AddrPort) {
	const source, destination, sourcePort = 12, 16, 20 // offsets, without IP options
	upstream, toServer := net.Pipe()
	defer toServer.Close()
	go l.carry(tun, upstream)
	downstream, toClient := net.Pipe()
	defer toClient.Close()
	go l.carry(tun, downstream)

	packet := make([]byte, 2048)
	for {
		n, err := tun.Read(packet)
		if err != nil {
			return
		}
		if version := packet[0] >> 4; version != 4 {
			continue
		}
		from := [4]byte(packet[source:])
		copy(packet[source:destination], packet[destination:])
		copy(packet[destination:], from[:])
		direction := toServer
		if binary.BigEndian.Uint16(packet[sourcePort:]) == server.Port() {
			direction = toClient
		}
		_, _ = direction.Write(packet[:n]) // carry reads until this function returns
	}
}
