package alias

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testport"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// serve answers over UDP and TCP on loopback. edit completes each response.
func serve(t *testing.T, edit func(m *dns.Msg, tcp bool)) netip.AddrPort {
	t.Helper()
	addr, release, err := testport.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	for _, s := range []*dns.Server{{PacketConn: must(net.ListenPacket("udp", addr))}, {Listener: must(net.Listen("tcp", addr))}} {
		started := make(chan struct{})
		s.NotifyStartedFunc = func() { close(started) }
		s.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
			m := new(dns.Msg).SetReply(q)
			m.RecursionAvailable = true
			edit(m, s.Listener != nil)
			_ = w.WriteMsg(m)
		})
		go func() { _ = s.ActivateAndServe() }()
		<-started
		t.Cleanup(func() { _ = s.Shutdown() })
	}
	return netip.MustParseAddrPort(addr)
}

func records(lines ...string) (rrs []dns.RR) {
	for _, line := range lines {
		rrs = append(rrs, must(dns.NewRR(line)))
	}
	return rrs
}

func TestResponses(t *testing.T) {
	type edit = func(m *dns.Msg, tcp bool)
	answer := func(lines ...string) edit { return func(m *dns.Msg, _ bool) { m.Answer = records(lines...) } }
	authority := func(line string) edit { return func(m *dns.Msg, _ bool) { m.Ns = records(line) } }
	rcode := func(code int) edit { return func(m *dns.Msg, _ bool) { m.Rcode = code } }
	for name, c := range map[string]struct {
		edit edit
		want string
	}{
		"chain":            {answer("C. 60 A 192.0.2.1", "b. 20 CNAME c.", "A. 90 CNAME B.", "x. 1 A 192.0.2.9", "c. 1 AAAA 2001:db8::1"), "{[192.0.2.1] 20}"},
		"huge TTL":         {answer("a. 4000000000 A 192.0.2.1"), "{[192.0.2.1] 0}"},
		"loop":             {answer("a. 1 CNAME b.", "b. 1 CNAME a."), "loops"},
		"empty":            {authority(". 900 SOA a. b. 1 1 1 1 77"), "{[] 77}"},
		"empty, no SOA":    {answer(), "{[] 60}"},
		"referral":         {authority(". 900 NS a."), "recursive resolver"},
		"NXDOMAIN":         {rcode(dns.RcodeNameError), "NXDOMAIN"},
		"SERVFAIL":         {rcode(dns.RcodeServerFailure), "SERVFAIL"},
		"REFUSED":          {rcode(dns.RcodeRefused), "REFUSED"},
		"other question":   {func(m *dns.Msg, _ bool) { m.Question[0].Name = "b." }, "does not match"},
		"always truncated": {func(m *dns.Msg, _ bool) { m.Truncated = true }, "incomplete"},
		"unfinished chain": {func(m *dns.Msg, _ bool) {
			m.RecursionAvailable, m.Authoritative, m.Answer = false, true, records("a. 1 CNAME b.")
		}, "recursive resolver"},
		"truncated": {func(m *dns.Msg, tcp bool) {
			if m.Truncated = !tcp; tcp {
				m.Answer = records("a. 5 A 192.0.2.1")
			}
		}, "{[192.0.2.1] 5}"},
	} {
		stub := client{servers: []netip.AddrPort{serve(t, c.edit)}}
		r, err := stub.query(t.Context(), "a.", dns.TypeA)
		got := fmt.Sprintf("{%v %d}", r.addresses, r.ttl)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestClientPrefersTheServerThatResponds(t *testing.T) {
	refusals := make(chan struct{}, 10)
	c := client{servers: []netip.AddrPort{
		serve(t, func(m *dns.Msg, _ bool) { m.Rcode = dns.RcodeRefused; refusals <- struct{}{} }),
		serve(t, func(m *dns.Msg, _ bool) { m.Answer = records("a. 5 A 192.0.2.1") }),
	}}
	for range 3 {
		if r, err := c.query(t.Context(), "a.", dns.TypeA); err != nil || len(r.addresses) != 1 {
			t.Fatalf("got %v, %v", r, err)
		}
	}
	if len(refusals) != 1 {
		t.Errorf("the failing server got %d queries, want 1", len(refusals))
	}
}

func TestServers(t *testing.T) {
	for list, want := range map[string]string{
		"192.0.2.1 2001:db8::1 [::1]:5353": "[192.0.2.1:53 [2001:db8::1]:53 [::1]:5353]",
		"dns.example":                      "use an IP address", "192.0.2.1:0": "use an IP address", "::1 ::2 ::3 ::4": "the limit is 3",
	} {
		if got := fmt.Sprint(ParseServers(strings.Fields(list))); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", list, got, want)
		}
	}
	path := filepath.Join(t.TempDir(), "resolv.conf")
	for text, want := range map[string]string{
		"search corp\nnameserver 192.0.2.1\nnameserver x\nnameserver ::1\n": "[192.0.2.1:53 [::1]:53]", "search corp\n": "lists no name server",
	} {
		must(0, os.WriteFile(path, []byte(text), 0o600))
		if got := fmt.Sprint(readResolvConf(path)); !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
