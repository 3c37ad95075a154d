package originclient

import (
	"testing"

	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestHostOfAnAuthenticationCheck(t *testing.T) {
	const visitors = "app.example.com"
	for _, c := range []struct {
		scheme                         zone.Scheme
		address, sni, hostHeader, want string
	}{
		{"https", "auth.example.com:443", "auth.example.com", "", "auth.example.com"},
		{"https", "auth.example.com:8443", "", "", "auth.example.com:8443"},
		{"https", "192.0.2.1:443", "auth.example.com", "", "auth.example.com"},
		{"https", "auth.example.com:443", "auth.example.com", "own.example.com", "own.example.com"},
		{"https", "192.0.2.1:443", "", "", visitors},
		{"https", "localhost:9091", "", "", visitors},
		{"http", "authelia:9091", "", "", visitors},
	} {
		o := new(pool.Origin)
		o.Scheme, o.Address, o.SNI, o.HostHeader = c.scheme, c.address, c.sni, c.hostHeader
		target := ServiceTarget(new(zone.Zone), o, visitors)
		r := Request{Target: &target, Host: visitors}
		if got := r.hostHeader(); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
		if isMarked := r.http2Header()[CheckHeader] != nil; isMarked != (c.hostHeader == "") {
			t.Errorf("%+v: marked is %t", c, isMarked)
		}
	}
}
