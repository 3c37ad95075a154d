// Package nameserver is a client for another provider's authoritative name server. It sends
// queries and receives zone transfers.
package nameserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/zone"
)

// An Error is a failure with a suggested fix.
type Error struct{ Cause, Fix string }

func (e *Error) Error() string { return e.Cause }

func failure(fix, format string, args ...any) *Error {
	return &Error{Cause: fmt.Sprintf(format, args...), Fix: fix}
}

// ParseAddress returns HOST:PORT for a host name or IP address with an optional port. It also
// accepts dig's @HOST and a trailing dot.
func ParseAddress(s string) (string, error) {
	s = strings.TrimPrefix(strings.TrimSpace(s), "@")
	host, port, err := net.SplitHostPort(s)
	if err != nil {
		host, port = s, "53"
		if strings.HasPrefix(s, "[") && strings.HasSuffix(s, "]") {
			host = s[1 : len(s)-1]
		}
	}
	if _, err := netip.ParseAddr(host); err != nil {
		name, err := zone.ParseName(host)
		if err != nil || strings.ContainsAny(s, "/*") {
			return "", errors.New("write HOST or HOST:PORT, as in ns1.example.net, 192.0.2.1:5353 or [2001:db8::1]:53")
		}
		host = name.String()
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", errors.New("the port must be a number from 1 to 65535")
	}
	return net.JoinHostPort(host, port), nil
}

// connection is a DNS connection that closes when its context ends.
type connection struct {
	dns.Conn
	stop func() bool
}

func dial(ctx context.Context, network, address string, timeout time.Duration) (*connection, error) {
	conn, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &connection{
		Conn: dns.Conn{Conn: conn, UDPSize: dns.MaxMsgSize},
		stop: context.AfterFunc(ctx, func() { _ = conn.Close() }),
	}, nil
}

func (c *connection) close() {
	c.stop()
	_ = c.Close()
}

// describe returns the cause of a network error without the addresses.
func describe(err error) string {
	if lookup, ok := errors.AsType[*net.DNSError](err); ok {
		return "cannot resolve the host name: " + lookup.Err
	}
	if network, ok := errors.AsType[net.Error](err); ok && network.Timeout() {
		return "timed out"
	}
	if call, ok := errors.AsType[*os.SyscallError](err); ok {
		return call.Err.Error()
	}
	return err.Error()
}

func rcodeName(rcode int) string {
	if name, ok := dns.RcodeToString[rcode]; ok {
		return name
	}
	return "RCODE" + strconv.Itoa(rcode)
}
