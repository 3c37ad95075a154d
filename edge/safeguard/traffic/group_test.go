package traffic

import (
	"net/netip"
	"strings"
	"testing"
)

func TestPathGroup(t *testing.T) {
	for path, want := range map[string]string{
		"": "", "/": "/", "/checkout": "/checkout", "/checkout/7": "/checkout", "/shop;id=1": "/shop", "/v2/a": "/v2",
		"/7": "/*", "/a1b2c3": "/*", "/a@example.com": "/*", "/a%20b": "/*", "/é": "/*", "/" + strings.Repeat("a", maxGroupLength): "/*",
	} {
		if got := PathGroup(path); got != want {
			t.Errorf("PathGroup(%q) = %q, want %q", path, got, want)
		}
	}
}

func TestClientOf(t *testing.T) {
	for address, want := range map[string]string{
		"192.0.2.1": "192.0.2.1", "::ffff:192.0.2.1": "192.0.2.1", "2001:db8:1:2::3": "2001:db8:1::", "fe80::1%eth0": "fe80::",
	} {
		if got := ClientOf(netip.MustParseAddr(address)).String(); got != want {
			t.Errorf("ClientOf(%s) = %s, want %s", address, got, want)
		}
	}
	if ClientOf(netip.Addr{}).IsValid() {
		t.Error("an unknown address became a client")
	}
}
