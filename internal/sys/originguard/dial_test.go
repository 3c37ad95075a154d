package originguard

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
)

func TestDialChoosesNamesAndAddresses(t *testing.T) {
	v4, v6 := netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")
	both := []netip.Prefix{v4, v6}
	notFound, timeout := &net.DNSError{Err: "no such host", IsNotFound: true}, &net.DNSError{Err: "timeout", IsTimeout: true}
	for _, tc := range []struct {
		name, address string
		allowed       []netip.Prefix
		failures      []error // of successive attempts
		tried, fails  string
	}{
		{"address", "192.0.2.1:80", nil, nil, "192.0.2.1:80", ""},
		{"short name", "nas:80", nil, nil, "nas:80", ""},
		{"qualified name", "app.example.com:80", nil, nil, "app.example.com.:80", ""},
		{"service name", "app.namespace:80", nil, []error{notFound}, "app.namespace.:80 app.namespace:80", ""},
		{"resolver down", "app.example.com:80", nil, []error{timeout}, "app.example.com.:80", "timeout"},
		{"origin down", "app.example.com:80", nil, []error{syscall.ECONNREFUSED}, "app.example.com.:80", "refused"},
		{"final dot", "app.namespace.:80", nil, []error{notFound}, "app.namespace.:80", "no such host"},
		{"localhost on IPv4", "localhost:80", both, nil, "127.0.0.1:80", ""},
		{"localhost on IPv6", "localhost:80", both, []error{syscall.ECONNREFUSED}, "127.0.0.1:80 [::1]:80", ""},
		{"only IPv6 allowed", "localhost:80", []netip.Prefix{v6}, nil, "[::1]:80", ""},
		{"only IPv4 allowed", "localhost:80", []netip.Prefix{v4}, []error{syscall.ECONNREFUSED}, "127.0.0.1:80", "::1 was not tried"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var tried []string
			_, err := Dial(t.Context(), tc.address, tc.allowed, func(_ context.Context, address string) (net.Conn, error) {
				if tried = append(tried, address); len(tried) <= len(tc.failures) {
					return nil, &net.OpError{Op: "dial", Err: tc.failures[len(tried)-1]}
				}
				return new(net.TCPConn), nil
			})
			if got := strings.Join(tried, " "); got != tc.tried {
				t.Errorf("tried %q, want %q", got, tc.tried)
			}
			if (err == nil) != (tc.fails == "") || err != nil && !strings.Contains(err.Error(), tc.fails) {
				t.Errorf("got error %v, want %q", err, tc.fails)
			}
		})
	}
}

func TestDialRefusesLocalhostUnlessAllowed(t *testing.T) {
	_, err := Dial(t.Context(), "localhost:80", nil, func(_ context.Context, address string) (net.Conn, error) {
		return nil, Control(nil)("tcp", address, nil)
	})
	if _, ok := errors.AsType[*RefusedError](err); !ok {
		t.Errorf("got %v, want a refusal", err)
	}
}
