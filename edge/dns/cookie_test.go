package dns

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

func unhex(s string) []byte {
	b, _ := hex.DecodeString(s)
	return b
}

// The first four rows are the test vectors of RFC 9018 appendix A.
func TestServerCookies(t *testing.T) {
	const first = "2464c4abcf10c957010000005cf79f111f8130c3eee29480"
	one := &zonedns.CookieSecrets{Current: [16]byte(unhex("e5e973e5a6b2a43f48e7dc849e37bfcf"))}
	rolled := &zonedns.CookieSecrets{
		Current: [16]byte(unhex("445536bcd2513298075a5d379663c962")), Previous: [16]byte(unhex("dd3bdf9344b678b185a6f5cb60fca715")),
	}
	for _, row := range []struct {
		name, from string
		secrets    *zonedns.CookieSecrets
		now        uint32
		sent, want string
		valid      bool
	}{
		{"new", "198.51.100.100", one, 1559731985, first[:16], first, false},
		{"renewed", "198.51.100.100", one, 1559734385, first, "2464c4abcf10c957010000005cf7a871d4a564a1442aca77", true},
		{"expired", "203.0.113.203", one, 1559734700, "fc93fc62807ddb8601abcdef5cf78f71a314227b6679ebf5", "fc93fc62807ddb86010000005cf7a9acf73a7810aca2381e", false},
		{"previous secret", "2001:db8:220:1:59de:d0f4:8769:82b8", rolled, 1559741961, "22681ab97d52c298010000005cf7c57926556bd0934c72f8", "22681ab97d52c298010000005cf7c609a6bb79d16625507a", true},
		{"reserved bytes", "203.0.113.203", one, 1559727985, "fc93fc62807ddb8601abcdef5cf78f71a314227b6679ebf5", "", true},
		{"fresh", "198.51.100.100", one, 1559731985 + 60, first, first, true},
		{"from the future", "198.51.100.100", one, 1559731985 - 301, first, "", false},
		{"another address", "198.51.100.101", one, 1559731985, first, "", false},
		{"another secret", "198.51.100.100", nil, 1559731985, first, "", false},
	} {
		var c cookie
		valid := c.answer(unhex(row.sent), row.secrets, netip.MustParseAddr(row.from), row.now)
		if got := hex.EncodeToString(c[:]); valid != row.valid || row.want != "" && got != row.want {
			t.Errorf("%s: got %s, valid %t", row.name, got, valid)
		}
	}
}

func withCookie(m *mdns.Msg, data string) *mdns.Msg {
	m.IsEdns0().Option = []mdns.EDNS0{&mdns.EDNS0_COOKIE{Cookie: data}}
	return m
}

func TestCookieExemptsFromTheRateLimit(t *testing.T) {
	z := zoneOf(t, 1, "example.com", "www 60 A 192.0.2.1")
	issuer, h := host(t, z), host(t, z)
	issuer.config.State.SetCookieSecret([16]byte{1})
	h.config.State.SetCookieSecret([16]byte{1})
	h.limiter, h.config.RateLimitSlip = newRateLimiter(10, h.r.now), -1
	issued := issuer.send("192.0.2.99", overUDP, withCookie(queryOf("www.example.com A"), "0011223344556677")).IsEdns0().Option[0].String()
	answered := func(from, cookie string) (n int) {
		for range 30 {
			h.send(from, overUDP, withCookie(queryOf("www.example.com A"), cookie))
			if h.limited(&h.r, new(counters), netip.MustParseAddr(from), h.r.now, h.r.message.buf) != nil {
				n++
			}
		}
		return n
	}
	if spoofed, owner, bare := answered("192.0.2.98", issued), answered("192.0.2.99", issued), answered("192.0.2.99", issued[:16]); spoofed != 10 || owner != 30 || bare != 0 {
		t.Errorf("answered %d from another address, %d with the cookie and %d without it", spoofed, owner, bare)
	}
}

func TestNetworkHasATotalRate(t *testing.T) {
	l := newRateLimiter(10, time.Unix(0, 0))
	for _, format := range []string{"192.0.2.%d", "192.0.3.%d", "2001:db8:0:%x::1", "2001:db8:0:1%02x::1"} {
		allowed := 0
		for i := range 1000 {
			if l.allow(netip.MustParseAddr(fmt.Sprintf(format, i%256)), rateName{node: i}, l.start) {
				allowed++
			}
		}
		if allowed != 10*networkRate {
			t.Errorf("%s: %d answers", format, allowed)
		}
	}
}

func TestErrorsHaveOPT(t *testing.T) {
	h := host(t, zoneOf(t, 1, "example.com"))
	for name, row := range map[string]struct {
		edit  func(*mdns.Msg)
		rcode int
	}{
		"opcode 15":           {func(m *mdns.Msg) { m.Opcode = 15 }, mdns.RcodeNotImplemented},
		"NOTIFY":              {func(m *mdns.Msg) { m.Opcode = mdns.OpcodeNotify }, mdns.RcodeNotImplemented},
		"UPDATE":              {func(m *mdns.Msg) { m.Opcode = mdns.OpcodeUpdate }, mdns.RcodeNotAuth},
		"type NXNAME":         {func(m *mdns.Msg) { m.Question[0].Qtype = mdns.TypeNXNAME }, mdns.RcodeFormatError},
		"no question":         {func(m *mdns.Msg) { m.Question = nil }, mdns.RcodeFormatError},
		"two questions":       {func(m *mdns.Msg) { m.Question = append(m.Question, m.Question[0]) }, mdns.RcodeFormatError},
		"short cookie":        {func(m *mdns.Msg) { withCookie(m, "00112233445566") }, mdns.RcodeFormatError},
		"short server cookie": {func(m *mdns.Msg) { withCookie(m, "001122334455667788") }, mdns.RcodeFormatError},
		"only a cookie":       {func(m *mdns.Msg) { withCookie(m, "0011223344556677").Question = nil }, mdns.RcodeSuccess},
		"only a wrong cookie": {func(m *mdns.Msg) { withCookie(m, "00112233445566778899aabbccddeeff").Question = nil }, mdns.RcodeBadCookie},
	} {
		m := queryOf("example.com SOA")
		row.edit(m)
		if got := h.send("192.0.2.99", overUDP, m); got.Rcode != row.rcode || got.IsEdns0() == nil || len(got.Answer) > 0 {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestSpoofedFloodLeavesSignaturesForCookies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := limitedHost(t)
		h.flood(200, 200, 1)
		ask := func(cookie string) *mdns.Msg {
			return h.send("192.0.2.99", overUDP, withCookie(queryOf("none.z0.example A DO"), cookie))
		}
		first := ask("0011223344556677")
		if second := ask(first.IsEdns0().Option[0].String()); !first.Truncated || len(h.verify(recordsOf(second))) == 0 {
			t.Errorf("got %v\nand then %v", first, second)
		}
	})
}
