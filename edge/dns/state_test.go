package dns

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestSerialComesFromTheHead(t *testing.T) {
	h := host(t, zoneOf(t, 1, "example.com"), zoneOf(t, 2, "example.net"))
	h.put("example.com", func(*zonedns.State) {})
	h.expect(map[string]string{
		"example.com SOA":    "NOERROR | @ 3600 SOA 1000",
		"none.example.com A": "NXDOMAIN |  | @ 300 SOA 1000",
		"example.net SOA":    "NOERROR | example.net. 3600 SOA 5",
	})
	h.put("example.com", func(s *zonedns.State) { s.Head.Generation++ }) // the node lacks this content
	h.expect(map[string]string{"example.com SOA": "NOERROR | @ 3600 SOA 1000"})
	h.config.State.SetAwaiting(true)
	h.expect(map[string]string{"example.com SOA": "SERVFAIL", "example.net SOA": "SERVFAIL"})
}

func challenges(pairs ...string) (out []zonedns.Challenge) {
	for _, p := range pairs {
		name, value, _ := strings.Cut(p, "=")
		out = append(out, zonedns.Challenge{Name: zone.MustName("_acme-challenge." + name), Value: value})
	}
	return out
}

func TestChallengesOfTheState(t *testing.T) {
	h := host(t, zoneOf(t, 1, "example.com", "_acme-challenge 60 TXT saved", "*.w 60 A 192.0.2.1"))
	h.put("example.com", func(s *zonedns.State) {
		s.Challenges = challenges("example.com=saved", "example.com=new", "a.b.example.com=deep", "x.w.example.com=wild")
	})
	h.expect(map[string]string{
		"_acme-challenge.example.com TXT":     `NOERROR | _acme-challenge 60 TXT "saved", _acme-challenge 60 TXT "new"`,
		"_acme-challenge.a.b.example.com TXT": `NOERROR | _acme-challenge.a.b 1 TXT "deep"`,
		"_acme-challenge.x.w.example.com TXT": `NOERROR | _acme-challenge.x.w 1 TXT "wild"`,
		"b.example.com TXT":                   "NOERROR |  | @ 300 SOA 1000",
		"x.w.example.com A":                   "NOERROR | x.w 60 A 192.0.2.1",
	})
	h.put("example.com", func(s *zonedns.State) { s.Zone = "another" })
	h.expect(map[string]string{"_acme-challenge.a.b.example.com TXT": "NXDOMAIN |  | @ 300 SOA 1001"})
}

func TestContents(t *testing.T) {
	h := host(t, zoneOf(t, 1, "example.com",
		"@ 60 NS ns.example.net", "@ 600 ALIAS cdn.example.net", "aa 60 ALIAS AAAA cdn.example.net", "b 900 ALIAS site.example.com",
		"site 0 A 192.0.2.9 proxied", "site 60 HTTPS 1 . alpn=h2,h3 ipv4hint=192.0.2.9",
		"svc 60 HTTPS 1 site.example.net. ipv4hint=192.0.2.9", "svc 60 HTTPS 2 . ipv4hint=192.0.2.8",
		"sub 60 NS ns.sub.example.com", "ns.sub 60 A 192.0.2.53", "ns.sub 60 TXT hidden",
		"d 60 DNAME example.net", "x.d 60 A 192.0.2.3", "*.w 60 A 192.0.2.4", "_acme-challenge 60 TXT saved"))
	refused := func(why string) {
		t.Helper()
		if _, err := h.config.contents(h.state("example.com")); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("got %v, want an error with %q", err, why)
		}
	}
	h.put("example.com", func(*zonedns.State) {})
	refused("no node has resolved the alias")
	h.put("example.com", func(s *zonedns.State) {
		s.Challenges = challenges("example.com=new", "x.w.example.com=wild", "sub.example.com=delegated")
		s.Head.Aliases = map[zone.Name]zonedns.Alias{
			zone.MustName("cdn.example.net"):  {Addresses: addrs("192.0.2.7 2001:db8::7")},
			zone.MustName("site.example.com"): {Proxied: true},
		}
	})
	want := `@ 3600 SOA 1001, @ 600 A 192.0.2.7, @ 60 NS ns.example.net., @ 600 AAAA 2001:db8::7, ` +
		`_acme-challenge 60 TXT "saved", _acme-challenge 60 TXT "new", aa 60 AAAA 2001:db8::7, ` +
		`b 300 A 203.0.113.1, b 300 AAAA 2001:db8:f::1, d 60 DNAME example.net., ` +
		`site 300 A 203.0.113.1, site 300 AAAA 2001:db8:f::1, site 60 HTTPS 1 . alpn="h2", ` +
		`sub 60 NS ns.sub, ns.sub 60 A 192.0.2.53, ns.sub 60 TXT "hidden", ` +
		`svc 60 HTTPS 1 site.example.net. ipv4hint="192.0.2.9", svc 60 HTTPS 2 . ipv4hint="192.0.2.8", ` +
		`*.w 60 A 192.0.2.4, x.w 60 A 192.0.2.4, *.x.w 60 A 192.0.2.4, _acme-challenge.x.w 1 TXT "wild"`
	if got := brief(h.transferred("example.com")); got != want {
		t.Errorf(" got %s\nwant %s", got, want)
	}
	h.put("example.com", func(s *zonedns.State) { s.Head.Addresses = nil })
	refused("no node has reported an address")
	h.put("example.com", func(s *zonedns.State) { s.Head.Content = "other" })
	refused("confirmed content")
}
