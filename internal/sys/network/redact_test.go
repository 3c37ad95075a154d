package network_test

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
)

func TestRedactRemovesAddresses(t *testing.T) {
	private := netip.MustParseAddrPort("10.1.2.3:4000")
	reset := &net.OpError{Op: "read", Net: "tcp", Source: net.TCPAddrFromAddrPort(private), Err: syscall.ECONNRESET}
	lookup := &net.DNSError{Name: "app.test", Server: private.String(), Err: reset.Error()}
	for want, err := range map[string]error{
		"read body: connection reset by peer":  fmt.Errorf("read body: %w", reset),
		"lookup app.test: the resolver failed": &net.OpError{Op: "dial", Err: lookup},
		"EOF; connection reset by peer":        fmt.Errorf("%w; %w", io.EOF, reset),
		"origin address is refused":            originguard.Check(private.Addr(), nil),
	} {
		if got := network.Redact(err); !strings.HasPrefix(got, want) || strings.Contains(got, "10.1.2.3") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
