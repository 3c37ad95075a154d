package dns

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// testKey returns the same key for the same seed, in the form that plainSecrets opens.
func testKey(t testing.TB, seed string) zonedns.Key {
	t.Helper()
	scalar := sha256.Sum256([]byte(seed))
	private, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), scalar[:])
	if err != nil {
		t.Fatal(err)
	}
	point, _ := private.PublicKey.Bytes()
	der, _ := x509.MarshalPKCS8PrivateKey(private)
	return zonedns.Key{
		DNSKEY: zonedns.DNSKEY{Flags: mdns.ZONE | mdns.SEP, Algorithm: mdns.ECDSAP256SHA256, PublicKey: point[1:]},
		Sealed: string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})),
	}
}

// sign gives each zone the key testKey(apex).
func (h *hosted) sign(apexes ...string) *hosted {
	h.Helper()
	for _, apex := range apexes {
		k := testKey(h, apex)
		h.put(apex, func(s *zonedns.State) {
			s.DNSSEC = zonedns.DNSSEC{Phase: zonedns.Secure, Keys: []zonedns.Key{k}, Active: k.Tag()}
		})
	}
	return h
}

// verify checks every signature among records with the DNS library, and returns the tags of the keys
// that sign each "name type".
func (h *hosted) verify(records []mdns.RR) map[string][]uint16 {
	h.Helper()
	sets, signed := map[string][]mdns.RR{}, map[string][]uint16{}
	for _, rr := range records {
		id := setName(rr.Header().Name, rr.Header().Rrtype)
		sets[id] = append(sets[id], rr)
	}
	for _, rr := range records {
		sig, ok := rr.(*mdns.RRSIG)
		if !ok {
			continue
		}
		id, keys := setName(sig.Hdr.Name, sig.TypeCovered), h.state(strings.TrimSuffix(sig.SignerName, ".")).DNSSEC.Keys
		i := slices.IndexFunc(keys, func(k zonedns.Key) bool { return k.Tag() == sig.KeyTag })
		key, err := mdns.NewRR(sig.SignerName + " DNSKEY " + keys[i].String())
		if err == nil {
			err = sig.Verify(key.(*mdns.DNSKEY), sets[id])
		}
		if err != nil {
			h.Fatalf("%v: %v for %v", sig, err, sets[id])
		}
		ttl, now := sets[id][0].Header().Ttl, time.Now()
		if sig.Hdr.Ttl != ttl || sig.OrigTtl < ttl {
			h.Errorf("%v: the set has the TTL %d", sig, ttl)
		}
		if !sig.ValidityPeriod(now.Add(-time.Hour)) || !sig.ValidityPeriod(now.Add(time.Duration(ttl)*time.Second+time.Hour)) {
			h.Errorf("%v is not valid around %v for its TTL", sig, now)
		}
		signed[id] = append(signed[id], sig.KeyTag)
	}
	return signed
}

func setName(name string, rrtype uint16) string {
	return strings.ToLower(name) + " " + mdns.Type(rrtype).String()
}

func recordsOf(m *mdns.Msg) []mdns.RR { return slices.Concat(m.Answer, m.Ns, m.Extra) }

func TestSignedAnswers(t *testing.T) {
	ds := "12345 13 2 " + strings.Repeat("ab", 32)
	h := host(t, zoneOf(t, 1, "example.com",
		"@ 60 MX 10 www.example.com", "www 60 A 192.0.2.2", "www 60 A 192.0.2.1", "a.ent 60 TXT x", "*.w 60 TXT w",
		"out 60 CNAME back.example.net", "gone 60 CNAME none.example.com", "d 60 DNAME w.example.com", "old 999999 TXT x",
		"d 60 DNAME x.example.com", "*.w 60 NS ns.example.net",
		"secure 60 NS ns.secure.example.com", "secure 60 NS www.example.com", "ns.secure 60 A 192.0.2.53", "secure 60 DS "+ds,
		"plain 60 NS ns.example.net", "stray 60 DS "+ds, "site 0 A 192.0.2.9 proxied", "site 60 HTTPS 1 . ipv4hint=192.0.2.9",
		"flat 30 ALIAS www.example.com", "v6 30 ALIAS AAAA www.example.com", `sip 60 NAPTR 1 1 "S" "SIP+D2U" "" Sip.Example.Com.`),
		zoneOf(t, 2, "example.net", "back 60 CNAME www.example.com"), zoneOf(t, 3, "uncut.example.com")).sign("example.com")
	h.put("example.com", func(s *zonedns.State) { s.Challenges = challenges("b.example.com=token") })
	const www = "www 60 A 192.0.2.1, www 60 A 192.0.2.2, www 60 RRSIG A"
	denial := func(name, next, types string) string {
		return fmt.Sprintf(" | @ 300 SOA 1001, @ 300 RRSIG SOA, %[1]s 300 NSEC %[2]s %[3]s, %[1]s 300 RRSIG NSEC", name, next, types)
	}
	noData := func(name, types string) string { return "NOERROR | " + denial(name, `\000.`+name, types) }
	missing := denial("none", `\000.none`, "RRSIG NSEC NXNAME")
	answers := map[string]string{
		"www.example.com A":        "NOERROR | www 60 A 192.0.2.1, www 60 A 192.0.2.2",
		"www.example.com A DO":     "NOERROR | " + www,
		"example.com MX DO":        "NOERROR | @ 60 MX 10 www, @ 60 RRSIG MX |  | " + www,
		"www.example.com ANY DO":   `NOERROR | www 3600 HINFO "RFC8482" "", www 3600 RRSIG HINFO`,
		"old.example.com TXT DO":   `NOERROR | old 604800 TXT "x", old 604800 RRSIG TXT`,
		"x.y.w.example.com TXT DO": `NOERROR | x.y.w 60 TXT "w", x.y.w 60 RRSIG TXT`,
		"*.x.w.example.com TXT DO": `NOERROR | *.x.w 60 TXT "w", *.x.w 60 RRSIG TXT`,
		"out.example.com A DO":     "NOERROR | out 60 CNAME back.example.net., out 60 RRSIG CNAME, back.example.net. 60 CNAME www, " + www,
		"x.d.example.com TXT DO":   `NOERROR | d 60 DNAME w, d 60 RRSIG DNAME, x.d 60 CNAME x.w, x.w 60 TXT "w", x.w 60 RRSIG TXT`,
		"flat.example.com A DO":    "NOERROR | flat 30 A 192.0.2.1, flat 30 A 192.0.2.2, flat 30 RRSIG A",
		"site.example.com A DO":    "NOERROR | site 300 A 198.51.100.1, site 300 A 198.51.100.2, site 300 RRSIG A",

		"site.example.com HTTPS DO":            "NOERROR | site 60 HTTPS 1 ., site 60 RRSIG HTTPS |  | site 300 A 198.51.100.1, site 300 A 198.51.100.2, site 300 RRSIG A",
		"_acme-challenge.b.example.com TXT DO": `NOERROR | _acme-challenge.b 1 TXT "token", _acme-challenge.b 1 RRSIG TXT`,
		"_acme-challenge.b.example.com A DO":   noData("_acme-challenge.b", "TXT RRSIG NSEC"),

		"none.example.com A":        "NXDOMAIN |  | @ 300 SOA 1001",
		"none.example.com A DO":     "NOERROR | " + missing,
		"none.example.com A DO CO":  "NXDOMAIN | " + missing,
		"gone.example.com A DO":     "NOERROR | gone 60 CNAME none, gone 60 RRSIG CNAME" + missing,
		"www.example.com TXT DO":    noData("www", "A RRSIG NSEC"),
		"www.example.com TXT DO CO": noData("www", "A RRSIG NSEC"),
		"ent.example.com A DO":      noData("ent", "RRSIG NSEC"),
		"b.example.com A DO":        noData("b", "RRSIG NSEC"),
		"x.w.example.com NS DO":     noData("x.w", "TXT RRSIG NSEC"),
		"x.w.example.com A DO":      noData("x.w", "TXT RRSIG NSEC"),
		"flat.example.com TXT DO":   noData("flat", "A AAAA RRSIG NSEC"),
		"v6.example.com A DO":       noData("v6", "AAAA RRSIG NSEC"),
		"site.example.com TXT DO":   noData("site", "A AAAA RRSIG NSEC HTTPS"),
		"site.example.com AAAA DO":  noData("site", "A RRSIG NSEC HTTPS"),
		"stray.example.com DS DO":   noData("stray", "RRSIG NSEC"),
		"flat.example.com AAAA DO":  strings.ReplaceAll(noData("flat", "A RRSIG NSEC"), " 300 ", " 30 "),

		"out.example.com NSEC DO":     `NOERROR | out 300 NSEC \000.out CNAME RRSIG NSEC, out 300 RRSIG NSEC`,
		"www.example.com NSEC":        `NOERROR | www 300 NSEC \000.www A RRSIG NSEC`,
		"none.example.com NSEC DO":    `NOERROR | none 300 NSEC \000.none RRSIG NSEC NXNAME, none 300 RRSIG NSEC`,
		"none.example.com NSEC DO CO": "NXDOMAIN | " + missing,
		"none.example.com NSEC":       "NXDOMAIN |  | @ 300 SOA 1001",
		"www.example.com NXNAME DO":   "FORMERR",

		"x.secure.example.com A DO": "NOERROR |  | secure 60 NS ns.secure, secure 60 NS www, secure 60 DS 12345, secure 60 RRSIG DS | ns.secure 60 A 192.0.2.53, " + www,
		"x.plain.example.com A DO":  `NOERROR |  | plain 60 NS ns.example.net., plain 300 NSEC plain\000 NS RRSIG NSEC, plain 300 RRSIG NSEC`,
		"secure.example.com DS DO":  "NOERROR | secure 60 DS 12345, secure 60 RRSIG DS",
		"plain.example.com DS DO":   "NOERROR | " + denial("plain", `plain\000`, "NS RRSIG NSEC"),
		"uncut.example.com DS DO":   "NOERROR | " + denial("uncut", `uncut\000`, "NS RRSIG NSEC"),
		"uncut.example.com A DO":    "NOERROR |  | uncut 300 SOA 5",
	}
	h.expect(answers)
	for query := range answers {
		m := h.ask(strings.Replace(query, "example", "eXamPle", 1))
		if h.verify(recordsOf(m)); m.IsEdns0().Co() != strings.HasSuffix(query, " CO") {
			t.Errorf("%s: the CO flag is %t", query, m.IsEdns0().Co())
		}
	}
	if m := h.ask("sip.example.com NAPTR DO"); len(h.verify(m.Answer)) != 1 {
		t.Errorf("got %v", m)
	}
	both := append(h.ask("www.example.com RRSIG").Answer, h.ask("www.example.com NSEC").Answer...)
	if len(both) != 2 || len(h.verify(both)) != 1 {
		t.Errorf("got %v, want an NSEC record and its signature", both)
	}
}

func TestKeySets(t *testing.T) {
	old, next, other := testKey(t, "old"), testKey(t, "next"), testKey(t, "other")
	saved := testKey(t, "saved")
	h := host(t, zoneOf(t, 1, "example.com", "@ 60 DNSKEY "+saved.String(), "@ 60 CDNSKEY "+saved.String(), "@ 60 TXT x"))
	ds := func(k zonedns.Key) []string { return []string{k.DS(zone.MustName("example.com")).String()} }
	provider := []zonedns.DNSKEY{other.DNSKEY}
	for _, tc := range []struct {
		phase        zonedns.Phase
		provider     []zonedns.DNSKEY
		cds, cdnskey []string
	}{
		{zonedns.Publishing, provider, nil, nil},
		{zonedns.SwitchingDS, nil, ds(next), []string{next.String()}},
		// A CDS set would ask the parent to drop the other provider's DS.
		{zonedns.SwitchingDS, provider, nil, nil},
		{zonedns.RemovingDS, provider, []string{"0 0 0 00"}, []string{"0 3 0 AA=="}},
	} {
		h.put("example.com", func(s *zonedns.State) {
			s.DNSSEC = zonedns.DNSSEC{Phase: tc.phase, Keys: []zonedns.Key{old, next}, Active: next.Tag(), ProviderKeys: tc.provider}
		})
		dnskeys := []string{old.String(), next.String()}
		for _, key := range tc.provider {
			dnskeys = append(dnskeys, key.String())
		}
		transfer := h.transferred("example.com")
		for rrtype, want := range map[string][]string{
			"DNSKEY": dnskeys, "CDS": tc.cds, "CDNSKEY": tc.cdnskey, "TXT": {`"x"`},
		} {
			tags := []uint16{next.Tag(), old.Tag()}
			if rrtype == "TXT" || want == nil {
				tags = tags[:len(want)]
			}
			for _, records := range [][]mdns.RR{h.ask("example.com " + rrtype + " DO").Answer, transfer} {
				var got []string
				for _, rr := range records {
					if head := rr.Header(); mdns.Type(head.Rrtype).String() == rrtype {
						got = append(got, strings.TrimPrefix(rr.String(), head.String()))
					}
				}
				if signers := h.verify(records)["example.com. "+rrtype]; !slices.Equal(got, want) || !slices.Equal(signers, tags) {
					t.Errorf("%s, %s: got %v signed by %v, want %v signed by %v", tc.phase, rrtype, got, signers, want, tags)
				}
			}
		}
		bitmap := h.ask("example.com NSEC").Answer[0].(*mdns.NSEC).TypeBitMap
		if !slices.Contains(bitmap, mdns.TypeDNSKEY) || slices.Contains(bitmap, mdns.TypeCDNSKEY) != (tc.cds != nil) {
			t.Errorf("%s: the bitmap is %v", tc.phase, bitmap)
		}
	}
	h.expect(map[string]string{"example.com CDS": "NOERROR | @ 3600 CDS 0"})
}

func TestSignedZoneWithoutItsKeyFails(t *testing.T) {
	h := host(t, zoneOf(t, 1, "example.com", "www 60 A 192.0.2.1"), zoneOf(t, 2, "example.net", "c 60 CNAME www.example.com")).sign("example.net")
	h.put("example.com", func(s *zonedns.State) {
		s.DNSSEC.Keys = []zonedns.Key{{DNSKEY: testKey(t, "lost").DNSKEY, Sealed: "for another identity"}}
	})
	h.expect(map[string]string{"www.example.com A": "SERVFAIL", "www.example.com A DO": "SERVFAIL", "c.example.net A DO": "SERVFAIL"})
	if _, err := h.config.contents(h.state("example.com")); err == nil {
		t.Error("the zone was transferred without signatures")
	}
}

// countdown is an alias target whose TTL falls with each lookup.
type countdown struct{ ttl uint32 }

func (c *countdown) Addresses(_ []byte, rrtype uint16) (rrset.Set, uint32, bool) {
	c.ttl--
	packed := rrset.PackAddresses(addrs("192.0.2.3 192.0.2.1 192.0.2.2"))
	set, _ := packed.Set(rrtype)
	return set, c.ttl, true
}

func TestSignaturesAreReused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := zoneOf(t, 1, "example.com", "www 604800 ALIAS cdn.example.net")
		h := host(t, z).sign("example.com")
		first := map[string]bool{}
		for id := range uint16(6) {
			// Neither a new view, a new serial, the order of addresses nor their TTL needs a signature.
			h.config.Live.Store(viewOf(t, uint64(5+id), edge.Options{External: &countdown{604800 - uint32(id)}}, z))
			h.put("example.com", func(*zonedns.State) {})
			q := queryOf("WWW.example.com A DO")
			q.Id = id
			m := h.send("192.0.2.99", overUDP, q)
			if first[m.Answer[0].(*mdns.A).A.String()] = true; len(h.verify(m.Answer)) != 1 {
				t.Fatalf("got %v", m)
			}
			time.Sleep(4*time.Hour - time.Second)
		}
		if got := h.SigningStats(); got != (SigningStats{Made: 1, Cached: 5}) || len(first) != 3 {
			t.Errorf("got %+v, and %d first addresses", got, len(first))
		}
		for range 3 {
			time.Sleep(24 * time.Hour)
			h.verify(h.ask("www.example.com A DO").Answer)
		}
		h.config.Now = func() time.Time { return time.Now().Add(-72 * time.Hour) } // the clock is set back
		if sig := h.ask("www.example.com A DO").Answer[3].(*mdns.RRSIG); !sig.ValidityPeriod(h.config.Now()) {
			t.Errorf("%v is not valid at %v", sig, h.config.Now())
		}
	})
}

func TestSuccessor(t *testing.T) {
	const apex = "\x01e\x00"
	label := func(s string) string { return string([]byte{byte(len(s))}) + s }
	a62 := strings.Repeat("a", 62)
	long := strings.Repeat(label(a62+"a"), 3) + label(a62[:56]) + apex // leaves three bytes
	for _, tc := range []struct {
		name, want string
		descend    bool
	}{
		{long, "\x01\x00" + long, true},
		{label("a") + long, label("a\x00") + long, true},
		{label("aa") + long, label("ab") + long, true},
		{label("a@") + long, label("a[") + long, true},
		{label("a\xff") + long, label("b") + long, true},
		{label("\xff\xff") + long, label(a62+"b") + long[64:], true},
		{label(a62+"z") + apex, label(a62+"{") + apex, false},
		{label(strings.Repeat("\xff", 63)) + apex, apex, false},
	} {
		if got := successor(nil, []byte(tc.name), len(apex), tc.descend); string(got) != tc.want {
			t.Errorf("%q: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestNamesInRecordDataAreSignedInLowerCase(t *testing.T) {
	for _, text := range []string{
		"RP A.B. C.D.", "MINFO A.B. C.D.", "AFSDB 65 A.B.", "PX 65 A.B. C.D.", "SRV 65 66 67 A.B.", "KX 65 A.B.", "RT 65 A.B.", "MB A.B.",
		`NAPTR 65 66 "S" "SIP" "" A.B.`, "HTTPS 65 A.B.", `TXT "A"`,
	} {
		rr, err := mdns.NewRR("example.com. 60 " + text)
		if err != nil {
			t.Fatal(err)
		}
		packed := make([]byte, 100)
		n, _ := mdns.PackRR(rr, packed, 0, nil, false)
		h, name := host(t, zoneOf(t, 1, "example.com")).sign("example.com"), []byte("\x07example\x03com\x00")
		now := uint32(time.Now().Unix())
		s := rrsig{key: &derive(h.state("example.com")).keys.signers[0], name: name, ttl: 60, from: now - day, until: now + day}
		s.set = appendRecord(s.set, rr.Header().Rrtype, 60, packed[len(name)+10:n])
		sig := s.sign()
		record := append(s.appendHead(appendFields(name, mdns.TypeRRSIG, 60, s.size())), sig[:]...)
		signed, _, err := mdns.UnpackRR(record, 0)
		if err != nil || len(h.verify([]mdns.RR{rr, signed})) != 1 {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestSignedAnswersOnTrial(t *testing.T) {
	h := host(t, zoneOf(t, 1, "example.com", "www 60 A 192.0.2.1", "www 60 TXT x", "same 60 A 192.0.2.2", "gone 60 A 192.0.2.3")).sign("example.com")
	before := h.config.Live.Load()
	after := viewOf(t, 6, edge.Options{}, zoneOf(t, 1, "example.com", "www 60 A 192.0.2.9", "same 60 A 192.0.2.2"))
	h.config.Traffic = traffic.NewRecorder(time.Now)
	h.config.Traffic.Watch(before, after)
	h.config.Traffic.Swapping(before, after)
	h.config.Live.Store(after)
	// The denial of MX changes too: a resolver could use it to deny TXT after a revert.
	ttls := map[string]uint32{"www A": 10, "www MX": 10, "gone A": 10, "same A": 60, "same MX": 300, "none A": 300}
	for query, ttl := range ttls {
		m := h.ask(strings.Replace(query, " ", ".example.com ", 1) + " DO")
		h.checkSignatures(m)
		for _, rr := range slices.Concat(m.Answer, m.Ns) {
			if sig, ok := rr.(*mdns.RRSIG); rr.Header().Ttl != ttl || ok && ttl == trialTTL && sig.OrigTtl != ttl {
				t.Errorf("%s: got %v, want the TTL %d", query, rr, ttl)
			}
		}
	}
	h.r.query.parse(must(queryOf("gone.example.com A DO").Pack()))
	h.r.message.begin(&h.r.query, nil, udpSize)
	if h.r.resolve(after); h.r.classify() != traffic.NXDomain {
		t.Errorf("a missing name is classified as %v", h.r.classify())
	}
	h.config.Traffic.Settled(after)
	h.expect(map[string]string{"www.example.com A DO": "NOERROR | www 60 A 192.0.2.9, www 60 RRSIG A"})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestCachedSignaturesDoNotAllocate(t *testing.T) {
	h := host(t, zoneOf(t, 1, "example.com", "www 60 A 192.0.2.1", "flat 60 ALIAS www.example.com", "sub 60 NS www.example.com")).sign("example.com")
	buf, from := make([]byte, 0, tcpSize), addrs("192.0.2.99")[0]
	for _, query := range []string{"www.example.com A", "none.example.com A", "flat.example.com A", "sub.example.com A", "example.com DNSKEY"} {
		for _, flag := range []string{"", " DO"} {
			h.r.now = time.Now()
			packed := must(queryOf(query + flag).Pack())
			if n := testing.AllocsPerRun(10, func() { h.r.respond(&h.config, from, overUDP, packed, buf) }); n != 0 {
				t.Errorf("%s%s: %g allocations", query, flag, n)
			}
		}
	}
}

func TestLargeSignedAnswers(t *testing.T) {
	var lines []string
	for i := range 50 {
		lines = append(lines, fmt.Sprintf("mail 60 MX 10 mx%d.example.com", i), fmt.Sprintf("mx%d 60 A 192.0.2.1", i))
	}
	for i := range 73 { // these fit in a UDP answer, but not with their signature
		lines = append(lines, fmt.Sprintf("www 60 A 192.0.2.%d", i))
	}
	h := host(t, zoneOf(t, 1, "example.com", lines...)).sign("example.com")
	if m := h.ask("mail.eXample.com MX DO"); m.Truncated || len(m.Answer) != 51 || len(h.verify(m.Answer)) != 1 {
		t.Errorf("the answer was not compressed and signed: %v", m)
	}
	if plain, signed := h.ask("www.example.com A"), h.ask("www.example.com A DO"); plain.Truncated || !signed.Truncated {
		t.Errorf("TC is %t without DO and %t with it", plain.Truncated, signed.Truncated)
	}
	for query, sets := range map[string]int{"www.example.com A DO": 1, "mail.example.com MX DO": 1 + maxTargets} {
		if m := h.send("192.0.2.99", overTCP, queryOf(query)); len(h.verify(recordsOf(m))) != sets {
			t.Errorf("got %v", m)
		}
	}
}
