package originguard

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"syscall"
)

// Control returns a [net.Dialer.Control] function that applies Check to each address just before
// connecting. Checking after name resolution defeats DNS rebinding.
func Control(allowed []netip.Prefix) func(network, address string, c syscall.RawConn) error {
	return func(_, address string, _ syscall.RawConn) error {
		a, err := netip.ParseAddrPort(address)
		if err != nil {
			return err
		}
		return Check(a.Addr(), allowed)
	}
}

// A ConnectFunc resolves host:port and connects to it. It must apply Control.
type ConnectFunc func(ctx context.Context, address string) (net.Conn, error)

// Dial connects to the origin at hostport, and decides how its host is resolved:
//
//   - localhost means both loopback addresses, whatever the hosts file lists (RFC 6761 §6.3).
//   - A name without a dot is found in the hosts file or the search domains.
//   - Any other name is first taken as fully qualified. The search domains apply only if it does
//     not exist, so they never delay or capture a name that does. A final dot disables them.
func Dial(ctx context.Context, hostport string, allowed []netip.Prefix, connect ConnectFunc) (net.Conn, error) {
	host, port, err := net.SplitHostPort(hostport)
	if err != nil {
		return nil, err
	}
	if host == "localhost" {
		return dialLoopback(ctx, port, allowed, connect)
	}
	if _, err := netip.ParseAddr(host); err == nil || !strings.Contains(host, ".") || strings.HasSuffix(host, ".") {
		return connect(ctx, hostport)
	}
	conn, err := connect(ctx, net.JoinHostPort(host+".", port))
	if lookup, ok := errors.AsType[*net.DNSError](err); ok && lookup.IsNotFound {
		return connect(ctx, hostport)
	}
	return conn, err
}

// dialLoopback tries the allowed loopback addresses, IPv4 first. It returns a *RefusedError only
// if neither is allowed.
func dialLoopback(ctx context.Context, port string, allowed []netip.Prefix, connect ConnectFunc) (net.Conn, error) {
	first, second := netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()
	if Check(first, allowed) != nil && Check(second, allowed) == nil {
		first, second = second, first
	}
	conn, err := connect(ctx, net.JoinHostPort(first.String(), port))
	if err == nil || ctx.Err() != nil {
		return conn, err
	}
	if Check(second, allowed) != nil {
		return nil, fmt.Errorf("%w (%s was not tried, because it is not an allowed origin)", err, second)
	}
	conn, other := connect(ctx, net.JoinHostPort(second.String(), port))
	if other != nil {
		return nil, fmt.Errorf("%w; %w", err, other)
	}
	return conn, nil
}
