package dns_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/dns"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/zone"
)

// ipv4Only gives each listed name one IPv4 address and an empty AAAA answer, with a TTL of 45.
type ipv4Only map[string]string

func (e ipv4Only) Addresses(name []byte, rrtype uint16) (rrset.Set, uint32, bool) {
	address, ok := e[traffic.NameOf(name)]
	if !ok {
		return rrset.Set{}, 0, false
	}
	packed := rrset.PackAddresses([]netip.Addr{netip.MustParseAddr(address)})
	set, _ := packed.Set(rrtype)
	return set, 45, true
}

// summary prints a response's code, its answer section, and the TTL of a negative answer.
func summary(m *mdns.Msg) string {
	parts := append([]string{mdns.RcodeToString[m.Rcode]}, lines(m.Answer)...)
	for _, rr := range m.Ns {
		parts = append(parts, fmt.Sprint(mdns.Type(rr.Header().Rrtype), " ", rr.Header().Ttl))
	}
	return strings.NewReplacer(".example.com.", "", " IN ", " ").Replace(strings.Join(parts, ", "))
}

func TestFlattening(t *testing.T) {
	records := []string{
		"@ 600 CNAME web.example.com", "@ MX 10 mail.example.org", "web 900 A 192.0.2.1", "web 20 AAAA 2001:db8::1",
		"chain ALIAS c.example.net", "wild ALIAS x.w.example.net", "*.any ALIAS @", "www CNAME @",
		"site A 192.0.2.9 proxied", "to-site 3600 ALIAS site.example.com", "proxied ALIAS unknown.example.org proxied",
		"d DNAME example.com", "renamed ALIAS web.d.d.example.net", "ext ALIAS cdn.example.org", "short 5 ALIAS cdn.example.org",
		"sub NS ns.example.org", "cut ALIAS a.sub.example.com", "hidden.sub ALIAS hidden.example.org",
		"unknown ALIAS unknown.example.org", "unknown TXT x", "to-unknown CNAME unknown.example.com",
		"gone ALIAS gone.example.net", "far ALIAS 2.example.net",
		"v4 ALIAS A web.example.com", "mixed ALIAS A cdn.example.org", "mixed AAAA 2001:db8::9", "to-mixed ALIAS mixed.example.com",
		"split ALIAS A x.w.example.net", "split ALIAS AAAA web.example.com", "v6 ALIAS AAAA v6.example.org",
		// The build does not follow a DNAME, so it accepts these.
		"loop ALIAS loop.d.example.com", "too-far ALIAS far.d.example.com",
	}
	others := []string{
		"c 70 CNAME web.example.com", "*.w A 192.0.2.2", "d 80 DNAME example.com", "17 A 192.0.2.17",
	}
	for i := 2; i < 17; i++ {
		others = append(others, fmt.Sprintf("%d CNAME %d.example.net", i, i+1))
	}
	s := newSnapshot(t, 1, newZone(t, 1, "example.com", records...), newZone(t, 2, "example.net", others...))
	view, err := edge.Compile(nil, s, 1, edge.Options{
		ServiceAddresses: service[:1], External: ipv4Only{"cdn.example.org": "203.0.113.1", "a.sub.example.com": "203.0.113.2"},
	})
	if err != nil {
		t.Fatal(err)
	}
	var live edge.Live
	live.Store(view)
	server := start(t, dns.Config{Live: &live})
	for query, want := range map[string]string{
		"A":             "NOERROR, example.com. 600 A 192.0.2.1",
		"AAAA":          "NOERROR, example.com. 20 AAAA 2001:db8::1",
		"MX":            "NOERROR, example.com. 300 MX 10 mail.example.org.",
		"CNAME":         "NOERROR, SOA 300",
		"TXT":           "NOERROR, SOA 300",
		"chain.A":       "NOERROR, chain 70 A 192.0.2.1",
		"chain.ANY":     `NOERROR, chain 3600 HINFO "RFC8482" ""`,
		"wild.A":        "NOERROR, wild 300 A 192.0.2.2",
		"wild.AAAA":     "NOERROR, SOA 300",
		"X.any.A":       "NOERROR, X.any 300 A 192.0.2.1",
		"www.A":         "NOERROR, www 300 CNAME example.com., example.com. 600 A 192.0.2.1",
		"to-site.A":     "NOERROR, to-site 300 A 198.51.100.1",
		"proxied.A":     "NOERROR, proxied 300 A 198.51.100.1",
		"renamed.A":     "NOERROR, renamed 80 A 192.0.2.1",
		"ext.A":         "NOERROR, ext 45 A 203.0.113.1",
		"ext.AAAA":      "NOERROR, SOA 45",
		"short.A":       "NOERROR, short 5 A 203.0.113.1",
		"cut.A":         "NOERROR, cut 45 A 203.0.113.2",
		"hidden.sub.A":  "NOERROR, NS 300",
		"unknown.A":     "SERVFAIL",
		"unknown.AAAA":  "SERVFAIL",
		"unknown.TXT":   `NOERROR, unknown 300 TXT "x"`,
		"to-unknown.A":  "SERVFAIL",
		"gone.A":        "SERVFAIL",
		"loop.A":        "SERVFAIL",
		"far.A":         "NOERROR, far 300 A 192.0.2.17",
		"v4.A":          "NOERROR, v4 300 A 192.0.2.1",
		"v4.AAAA":       "NOERROR, SOA 300",
		"mixed.A":       "NOERROR, mixed 45 A 203.0.113.1",
		"mixed.AAAA":    "NOERROR, mixed 300 AAAA 2001:db8::9",
		"to-mixed.AAAA": "NOERROR, to-mixed 300 AAAA 2001:db8::9",
		"split.A":       "NOERROR, split 300 A 192.0.2.2",
		"split.AAAA":    "NOERROR, split 20 AAAA 2001:db8::1",
		"v6.A":          "NOERROR, SOA 300",
		"v6.AAAA":       "SERVFAIL",
		"too-far.A":     "SERVFAIL",
	} {
		at := strings.LastIndexByte(query, '.') + 1
		if got := summary(ask(t, server, "udp", question(query[:at]+"example.com", mdns.StringToType[query[at:]]))); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
	var external []string
	for a := range view.Aliases() {
		if zone.AliasType(*a.Record) != 0 && (a.Err != nil) != (a.Record.Name.String() == "v6.example.com") {
			t.Errorf("%s: unexpected state %v", a.Record.Name, a.Err)
		}
		if a.External != "" {
			external = append(external, traffic.NameOf([]byte(a.External)))
		}
	}
	slices.Sort(external)
	if got, want := strings.Join(slices.Compact(external), " "), "a.sub.example.com cdn.example.org unknown.example.org v6.example.org"; got != want {
		t.Errorf("external targets: got %q, want %q", got, want)
	}
}

func TestAliasInUnchangedZoneFollowsItsTarget(t *testing.T) {
	z := newZone(t, 1, "example.com", "@ ALIAS web.example.net")
	first, err := edge.Compile(nil, newSnapshot(t, 1, z), 1, edge.Options{External: ipv4Only{"web.example.net": "203.0.113.1", "cdn.example.org": "203.0.113.2"}})
	if err != nil {
		t.Fatal(err)
	}
	var live edge.Live
	live.Store(first)
	server := start(t, dns.Config{Live: &live})
	for i, step := range []struct{ target, want string }{
		{"web A 192.0.2.1", "300 A 192.0.2.1"},
		{"web A 192.0.2.2", "300 A 192.0.2.2"},
		{"web CNAME cdn.example.org", "45 A 203.0.113.2"},
		{"web CNAME cdn.example.org", "45 A 203.0.113.2"},
	} {
		view := newView(t, live.Load(), newSnapshot(t, uint64(i+2), z, newZone(t, 2, "example.net", step.target)), uint64(i+2))
		if view.ZoneFor("example.com") != first.ZoneFor("example.com") || len(slices.Collect(view.Aliases())) != 1 {
			t.Fatalf("%s: the view must reuse the alias's zone and list its alias once", step.target)
		}
		live.Store(view)
		if got := summary(ask(t, server, "udp", question("example.com", mdns.TypeA))); got != "NOERROR, example.com. "+step.want {
			t.Errorf("%s: got %q, want %q", step.target, got, step.want)
		}
	}
	if left := slices.Collect(newView(t, live.Load(), newSnapshot(t, 9, newZone(t, 1, "example.com")), 9).Aliases()); len(left) != 0 {
		t.Errorf("%d aliases remain after their removal", len(left))
	}
}
