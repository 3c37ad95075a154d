package fleet

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/problem"
)

func TestListenersOf(t *testing.T) {
	for _, c := range []struct {
		name, http, https, public, remote string
		operator                          bool
		want                              string
	}{
		{"visitors use the standard ports", "[::]:8080", "[::]:8443", "203.0.113.1", "10.0.0.1", false, "[{203.0.113.1:80 203.0.113.1:443}]"},
		{"HTTPS is off", "0.0.0.0:80", "", "203.0.113.1", "10.0.0.1", false, "[{203.0.113.1:80 }]"},
		{"earlier release", "", "", "203.0.113.1", "10.0.0.1", false, "[{203.0.113.1:80 203.0.113.1:443}]"},
		{"earlier release on loopback", "", "", "127.0.0.1", "127.0.0.1", true, "[]"},
		{"loopback", "127.0.0.1:8081", "127.0.0.1:8443", "203.0.113.1", "127.0.0.1", false, "[{127.0.0.1:8081 127.0.0.1:8443}]"},
		{"loopback of another machine", "127.0.0.1:8081", "", "", "10.0.0.1", true, "[]"},
		{"standalone without addresses", "[::]:80", "[::]:443", "", "127.0.0.1", false, "[{127.0.0.1:80 127.0.0.1:443}]"},
		{"private address for a tenant", "10.0.0.1:80", "", "", "10.0.0.1", false, "[]"},
		{"private address for an operator", "10.0.0.1:80", "", "", "10.0.0.1", true, "[{10.0.0.1:80 }]"},
		{"remote address may be a proxy's", "[::]:80", "", "", "10.0.0.1", true, "[]"},
	} {
		var public []netip.Addr
		if c.public != "" {
			public = append(public, netip.MustParseAddr(c.public))
		}
		got := listenersOf(problem.Listen{HTTP: c.http, HTTPS: c.https}, public, netip.MustParseAddr(c.remote), c.operator)
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: got %v, want %s", c.name, got, c.want)
		}
	}
}

func TestLoopbackOnly(t *testing.T) {
	for listen, want := range map[string]bool{"[::]:80": false, "": false, "127.0.0.1:8081": true} {
		if got := loopbackOnly(problem.Listen{HTTP: listen}, nil); got != want {
			t.Errorf("%q: got %t", listen, got)
		}
	}
	if loopbackOnly(problem.Listen{HTTP: "127.0.0.1:8081"}, []netip.Addr{netip.MustParseAddr("203.0.113.1")}) {
		t.Error("a node behind a local proxy has a public address")
	}
}
