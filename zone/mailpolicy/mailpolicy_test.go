package mailpolicy

import (
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonelookup"
)

// zoneOf returns example.com with records such as "@ TXT text".
func zoneOf(t *testing.T, records ...string) *zone.Zone {
	t.Helper()
	apex, _ := zone.ParseName("example.com")
	z := &zone.Zone{Name: apex}
	for _, line := range records {
		parts := strings.SplitN(line, " ", 3)
		r, err := zone.RecordText{Name: parts[0], Type: parts[1], Content: parts[2]}.Parse(apex)
		if err != nil {
			t.Fatal(err)
		}
		z.Records = append(z.Records, r)
	}
	slices.SortFunc(z.Records, zone.Record.Compare)
	return z
}

// wantFault checks the first of the records. want is a part of its fault, or empty if it has none.
func wantFault(t *testing.T, want string, records ...string) *Fault {
	t.Helper()
	r := zoneOf(t, records[0]).Records[0]
	if Of(r) == "" {
		t.Fatalf("%s is not a policy", records[0])
	}
	fault := Checker{Names: zonelookup.New(zoneOf(t, records...))}.Check(r)
	if (fault == nil) != (want == "") || fault != nil && !strings.Contains(fault.String(), want) {
		t.Errorf("%q: got the fault %v, want %q", records, fault, want)
	}
	return fault
}

func TestSPFSyntax(t *testing.T) {
	for _, terms := range []string{
		"", "  MX  -All ", "a/24//64 mx//0 a:example.net./32 ptr ?ptr:example.net", "ip4:192.0.2.1 ip4:0.0.0.0/0", "ip6:2001:DB8::/32 ip6:::ffff:192.0.2.1",
		"exists:%{ir}.%{l1r+-}._spf.%{d2}", "include:%{d}", "a:a/b.example.xn--p1ai", "redirect=example.net exp=why.%{d}", "ra=postmaster x.y=", "include=example.net",
	} {
		wantFault(t, "", "@ TXT v=spf1 "+terms)
	}
	for _, term := range []string{
		"inlcude:example.net", "include", "include:", "include:example", "include:example.net/24", "include:example.net,", "example.net", "192.0.2.1",
		"ip:192.0.2.1", "ip4:192.0.2", "ip4:192.0.2.01", "ip4:192.0.2.0/33", "ip4:192.0.2.0/08", "ip4:2001:db8::1", "ip6:192.0.2.1", "ip6:::1/129",
		"a:192.0.2.1", "a/24/64", "mx:example.net//129", "all:example.net", "-all;", "--all", "–all", "redirect:example.net", "-redirect=example.net",
		"exists:%{x}.example.net", "exists:%{d0}.example.net", "exists:%d.example.net", "exp=", "x=%", "a\tmx",
	} {
		wantFault(t, quote(term)+" is not a valid term", "@ TXT v=spf1 -all "+term)
	}
	wantFault(t, "redirect= appears twice", "@ TXT v=spf1 redirect=example.net redirect=example.org")
	wantFault(t, "", `@ TXT "v=spf1 incl" "ude:example.net" " -all"`)
	wantFault(t, `"ip4:192.0.2.1-all"`, `@ TXT "v=spf1 ip4:192.0.2.1" "-all"`)
}

func includes(n int) (terms string) {
	for i := range n {
		terms += fmt.Sprintf(" include:s%d.example.net", i)
	}
	return terms
}

func TestSPFLookups(t *testing.T) {
	const tooMany, own = "more than 10 DNS lookups", "@ TXT v=spf1 include:_spf.example.com -all"
	wantFault(t, "", "@ TXT v=spf1 ip4:192.0.2.1 exp=example.net"+includes(10))
	wantFault(t, tooMany, "@ TXT v=spf1"+includes(11))
	wantFault(t, tooMany, "@ TXT v=spf1 a mx ptr exists:example.net redirect=example.net"+includes(6))
	wantFault(t, "", "@ TXT v=spf1 redirect=example.net"+includes(10)+" -all mx")
	wantFault(t, "", own, "_spf TXT v=spf1"+includes(9))
	wantFault(t, tooMany, own, "_spf TXT v=spf1"+includes(10))
	wantFault(t, tooMany, "@ TXT v=spf1 redirect=a.example.com", "a CNAME b.example.com.", "* TXT v=spf1"+includes(10))
	wantFault(t, "", "@ TXT v=spf1 include:a.example.com include:a.example.com", "a TXT v=spf1 mx")
	wantFault(t, "refers back to itself", "@ TXT v=spf1 include:example.com")
	wantFault(t, "has no SPF record", own, "_spf TXT token")
	wantFault(t, "several SPF records", own, "_spf TXT v=spf1 a", "_spf TXT v=spf1 mx")
	wantFault(t, `the SPF policy of _spf.example.com, in which "mxx"`, own, "_spf TXT v=spf1 mxx")
	wantFault(t, "", own, "_spf NS ns.example.net.")
}

// rsaKey returns a well-formed public key, for which nobody has a private one.
func rsaKey(bits int) *rsa.PublicKey {
	n := big.NewInt(1)
	return &rsa.PublicKey{N: n.SetBit(n, bits-1, 1), E: 65537}
}

func pkix(t *testing.T, key any) string {
	der, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return base64.StdEncoding.EncodeToString(der)
}

func TestDKIM(t *testing.T) {
	key, edKey := pkix(t, rsaKey(2048)), make(ed25519.PublicKey, ed25519.PublicKeySize)
	whole, raw := "v=DKIM1; k=rsa; p="+key, base64.StdEncoding.EncodeToString(edKey)
	for _, c := range [][2]string{
		{whole, ""},
		{`"` + whole[:100] + `" "` + whole[100:] + `"`, ""},
		{"t=y; h=sha1 : sha256; x=unknown;\tp = " + key[:50] + " " + key[50:] + ";", ""},
		{"p=" + base64.StdEncoding.EncodeToString(x509.MarshalPKCS1PublicKey(rsaKey(1024))), ""},
		{"v=DKIM1; k=ed25519; p=" + raw, ""},
		{"v=DKIM1; p=", ""},
		{"p=" + pkix(t, rsaKey(512)), "only 512 bits"},
		{whole[:100] + `" "` + whole[100:], "not base64"},
		{"v=DKIM1; p=" + raw, "write k=ed25519"},
		{"p=" + pkix(t, edKey), "not an RSA key"},
		{"k=ed25519; p=" + pkix(t, edKey), "has 44 bytes"},
		{"k=dsa; p=" + key, `"dsa" is unknown`},
		{"k=rsa; v=DKIM1; p=" + key, "not the first tag"},
		{"v=DKIM1; k=rsa p=" + key, "no p= tag"},
		{"h=rsa-sha256; p=" + key, "does not allow sha256"},
		{whole + "; k=rsa", "appears twice"},
		{whole + "; rsa", `"rsa" is not a tag`},
	} {
		wantFault(t, c[1], "s._domainkey TXT "+c[0])
	}
	for length := 252; length < 256; length++ {
		wantFault(t, "cut off", "s._domainkey TXT "+whole[:length])
	}
}

func TestDMARC(t *testing.T) {
	for _, c := range []struct {
		tags, want string
		invalid    bool
	}{
		{"p=Reject; sp=none; np=reject; adkim=s; pct=100; fo=1:d; ri=3600; t=y; rua=mailto:a@example.com!10m, mailto:b@example.net;", "", false},
		{"rua=mailto:a@example.com", "", false},
		{"", "no p= tag", true},
		{"p reject; rua=mailto:a@example.com", "no p= tag", true},
		{"p=reject rua=mailto:a@example.com", "not a value of p=", true},
		{"pct=101; p=quarentine", `"quarentine" is not a value of p=`, true},
		{"p=none; sp=block", "not a value of sp=", true},
		{"p=none; p=reject", "appears twice", true},
		{"p=none; rua=a@example.com", "mailto:", false},
		{"p=none; pct=101", "0 to 100", false},
		{"p=none; adkim-s", "not a tag", false},
	} {
		if fault := wantFault(t, c.want, "_dmarc TXT v=DMARC1; "+c.tags); fault.invalidates() != c.invalid {
			t.Errorf("%s: got the fault %v, want invalid=%t", c.tags, fault, c.invalid)
		}
	}
	wantFault(t, "capitals", "_dmarc TXT v=dmarc1; p=none")
	wantFault(t, "", "example.net._report._dmarc TXT v=DMARC1")
}

func TestOnlyTheLossOfAPolicyIsAChange(t *testing.T) {
	const valid, invalid, own = "@ TXT v=spf1 mx -all", "@ TXT v=spf1 mxx -all", "@ TXT v=spf1 include:_spf.example.com -all"
	type records = []string
	for _, c := range []struct {
		before, after records
		want          Outcome
	}{
		{records{valid}, records{"@ TXT v=spf1 a -all"}, ""},
		{records{valid}, records{invalid}, Invalidated},
		{records{valid}, records{"@ TXT v=spf1 include:child.example.com -all"}, ""},
		{records{own, "_spf TXT v=spf1 mx"}, records{own, "_spf TXT v=spf1" + includes(10)}, Invalidated},
		{nil, records{invalid}, ""},
		{records{invalid}, records{valid}, ""},
		{records{invalid}, records{invalid + " more"}, ""},
		{records{invalid}, records{invalid, valid}, ""},
		{records{invalid}, records{"@ TXT token"}, Overwritten},
		{records{"_dmarc TXT v=DMARC1; p=none"}, records{"_dmarc TXT v=DMARC1; p=none; pct=x"}, ""},
		{records{"_dmarc TXT v=DMARC1; p=none; pct=x"}, records{"_dmarc TXT v=DMARC1; p=x"}, Invalidated},
	} {
		isChild := func(n zone.Name) bool { return n.String() == "child.example.com" }
		var got Outcome
		for _, change := range Compare(zoneOf(t, c.before...), zoneOf(t, c.after...), isChild) {
			got += change.Outcome
		}
		if got != c.want {
			t.Errorf("%q to %q: got %q, want %q", c.before, c.after, got, c.want)
		}
	}
}

func FuzzCheck(f *testing.F) {
	for _, seed := range []string{"v=spf1 a/24 include:example.com -all", "v=DKIM1; k=ed25519; p=AAAA", "v = DMARC1; p=none; rua=mailto:a@example.com"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, content string) {
		z := zoneOf(t)
		r, err := zone.RecordText{Name: "s._domainkey", Type: "TXT", Content: content}.Parse(z.Name)
		if err != nil {
			return
		}
		z.Records = []zone.Record{r}
		if changes := Compare(z, z, nil); len(changes) > 0 {
			t.Errorf("an unchanged record %s", changes[0].Text())
		}
	})
}
