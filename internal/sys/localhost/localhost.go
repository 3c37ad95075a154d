// Package localhost selects local addresses that work on hosts with only one address family.
package localhost

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
)

const ipv4 = "127.0.0.1"

var ipv6Only = sync.OnceValue(func() bool {
	addrs, _ := net.InterfaceAddrs() // without a list, assume IPv4
	return len(addrs) > 0 && !slices.ContainsFunc(addrs, func(a net.Addr) bool {
		prefix, ok := a.(*net.IPNet)
		return !ok || prefix.IP.To4() != nil
	})
})

// Addr returns 127.0.0.1, or ::1 on a host without IPv4 addresses.
func Addr() netip.Addr {
	if ipv6Only() {
		return netip.IPv6Loopback()
	}
	return netip.MustParseAddr(ipv4)
}

// Default adapts a built-in address or URL on 127.0.0.1 to this host. Addresses that the user
// configured must be used as they are.
func Default(address string) string {
	if ipv6Only() {
		return strings.Replace(address, ipv4, "[::1]", 1)
	}
	return address
}

// Network returns the network on which to listen at address: "tcp6" for a wildcard on an IPv6-only
// host, and otherwise "tcp". Package net detects dual-stack sockets by binding 127.0.0.1. If that
// fails, a wildcard on "tcp" accepts only IPv4, even when it is written as [::].
func Network(address string) string {
	if host, _, _ := net.SplitHostPort(address); (host == "" || host == "::") && ipv6Only() {
		return "tcp6"
	}
	return "tcp"
}
