package origingrant

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestParseRange(t *testing.T) {
	for text, want := range map[string]string{
		"10.1.0.0/16": "10.1.0.0/16", "10.0.0.5": "10.0.0.5/32", "::1": "::1/128", "fd00::/8": "fd00::/8",
		"10.1.2.3/16": "write 10.1.0.0/16", "10.0.0.0/7": "public", "192.0.2.0/24": "public", "0.0.0.0/0": "public",
		"::ffff:10.0.0.1": "IPv4 notation", "fe80::1%eth0": "expected", "nas": "expected", "": "expected",
	} {
		if p, err := ParseRange(text); err == nil && p.String() != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %s and %v, want %s", text, p, err, want)
		}
	}
}

func TestNarrowestRangeDecides(t *testing.T) {
	table := Decode(map[string]string{"10.0.0.0/8": "a", "10.1.0.0/16": "b c", "127.0.0.1/32": "a", "later": "x"})
	for address, want := range map[string]string{
		"10.2.0.1": "a", "10.1.0.1": "bc", "::ffff:10.1.0.1": "bc", "0.0.0.0": "a", "192.168.0.1": "abc?",
	} {
		got := ""
		for _, workspace := range []string{"a", "b", "c", "?"} {
			if !table.Denies(netip.MustParseAddr(address), strings.Trim(workspace, "?")) {
				got += workspace
			}
		}
		if got != want {
			t.Errorf("%s is open to %q, want %q", address, got, want)
		}
	}
}

func TestAllGrantsFitInOneRecord(t *testing.T) {
	var grants []Grant
	for i := range MaxGrants {
		p := netip.MustParsePrefix(fmt.Sprintf("fdff:ffff:ffff:ffff:ffff:ffff:ffff:%x/128", 0x1000+i))
		grants = append(grants, Grant{Range: p, Workspace: uuid.NewString()})
	}
	key, err := seal.GenerateSigningKey()
	if err == nil {
		_, err = seal.SignManagedRecord(key, seal.ManagedRecord{
			Platform: uuid.NewString(), Epoch: 1 << 52, Sequence: 1 << 52, Kind: "origin_grants", Zone: zone.ID(uuid.NewString()), Name: "@",
			Expires: time.Now(), Value: NewTable(grants).Encode(),
		})
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestGateChecksTheResolvedAddress(t *testing.T) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	var owners fair.Owners
	owners.Set("granted", "a")
	owners.Set("other", "b")
	gate := NewGate(&owners)
	gate.Set(Decode(map[string]string{"127.0.0.0/8": "a"}))
	dial := func(id zone.ID, allowed ...netip.Prefix) (net.Conn, error) {
		return gate.Dial(t.Context(), id, nil, &net.Dialer{Control: originguard.Control(allowed)}, "localhost:"+port)
	}
	loopback := netip.MustParsePrefix("127.0.0.0/8")
	if _, err := dial("other", loopback); err == nil {
		t.Error("another workspace connected")
	}
	if _, err := dial("granted"); !errors.As(err, new(*originguard.RefusedError)) {
		t.Errorf("a grant widened the allowed ranges: %v", err)
	}
	conn, err := dial("granted", loopback)
	if err != nil {
		t.Fatal(err)
	}
	release := gate.Watch("granted", conn)
	owners.Set("granted", "b")
	gate.OwnerChanged("granted")
	if _, err := conn.Write([]byte("x")); !errors.Is(err, net.ErrClosed) {
		t.Errorf("writing after the zone's transfer: %v", err)
	}
	if release(); len(gate.conns) != 0 {
		t.Errorf("the gate still watches %v", gate.conns)
	}
}

func TestPrivateOrigins(t *testing.T) {
	name := func(s string) zone.Name {
		n, err := zone.ParseName(s + "example.com")
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	z := &zone.Zone{Name: name(""), Pools: zone.Pools{}, LoadBalancers: zone.ObjectsOf(map[zone.Name]zone.LoadBalancer{name("*.lb."): {}}), Records: []zone.Record{
		{Name: name("a."), Type: zone.TypeA, Content: "10.0.0.1", Proxied: true},
		{Name: name("b."), Type: zone.TypeCNAME, Content: "hidden.example.com", Proxied: true},
		{Name: name("hidden."), Type: zone.TypeA, Content: "10.0.0.2"},
		{Name: name("loop."), Type: zone.TypeCNAME, Content: "loop.example.com", Proxied: true},
		{Name: name("unproxied."), Type: zone.TypeA, Content: "10.0.0.3"},
		{Name: name("x.lb."), Type: zone.TypeA, Content: "10.0.0.4", Proxied: true},
	}}
	for _, address := range []string{"[::ffff:10.0.0.1]:80", "localhost:81", "db.internal:82", "hidden.example.com:83", "192.0.2.1:80", "example.net:80"} {
		z.Pools.Set(address, zone.Pool{Origins: []zone.Origin{{Address: address}}})
	}
	var got []string
	for _, o := range PrivateOrigins(z) {
		got = append(got, o.Endpoint)
	}
	if want := []string{"10.0.0.1:80", "10.0.0.2:80", "10.0.0.2:83", "127.0.0.1:81", "[::1]:81", "db.internal:82"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestRestrictsOnlyWorkspacesThatCanBeDenied(t *testing.T) {
	address := netip.MustParseAddr("10.0.0.1")
	for name, rule := range map[string]RangeRule{
		"empty":    {},
		"confined": {Confined: map[string]bool{"tenant": true}},
		"reserved": {Reserved: Table{netip.MustParsePrefix("10.0.0.0/8"): {"holder"}}},
	} {
		for _, workspace := range []string{"main", "tenant", ""} {
			if got, want := rule.Restricts(workspace), rule.Denies(address, workspace); got != want {
				t.Errorf("%s: Restricts(%q) = %v, want %v", name, workspace, got, want)
			}
		}
	}
}
