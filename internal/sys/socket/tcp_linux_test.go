package socket

import (
	"io"
	"net"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func TestKernelAcceptsLittleForAStalledPeer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	LimitUnsent(c)
	accepted, piece := 0, make([]byte, 16<<10)
	control(c, func(fd uintptr) {
		for n := 0; n >= 0; n, err = syscall.Write(int(fd), piece) {
			accepted += n
		}
	})
	// The peer's receive buffer holds the rest.
	if err != syscall.EAGAIN || accepted < maxUnsent || accepted > 1<<20 {
		t.Errorf("the kernel accepted %d bytes: %v", accepted, err)
	}
	if RoundTrip(c) <= 0 {
		t.Error("the round trip is unknown")
	}
	if SendRate(c) <= 0 {
		t.Error("the rate is unknown")
	}

	LimitUnsentTo(c, 8<<10)
	peer, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	go io.Copy(io.Discard, peer)
	AwaitWritable(c)
	var unsent int
	control(c, func(fd uintptr) { unsent, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQNSD) })
	if err != nil || unsent >= 4<<10 {
		t.Errorf("%d bytes are unsent after the wait: %v", unsent, err)
	}
}
