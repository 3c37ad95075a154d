//go:build integration

package e2e_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

const (
	transferSecret = "Z3VhcmR5biB0cmFuc2ZlciB0ZXN0IHNlY3JldCAwMDE="
	transferConfig = `key:
  - id: xfr
    algorithm: hmac-sha256
    secret: ` + transferSecret + `
  - id: legacy
    algorithm: hmac-md5
    secret: ` + transferSecret + `
acl:
  - id: open
    address: 127.0.0.1
    action: transfer
  - id: keyed
    key: [xfr, legacy]
    action: transfer`
	providerApex = "$TTL 300\n@ SOA ns.provider.test. hostmaster 1 7200 3600 1209600 300\n@ NS ns.provider.test.\n"
)

// TestIntegrationMigrationFromKnot transfers zones from Knot and verifies them against it.
func TestIntegrationMigrationFromKnot(t *testing.T) {
	t.Parallel()
	interop, err := os.ReadFile("testdata/interop.zone")
	if err != nil {
		t.Fatal(err)
	}
	f := newFleet(t, "", 0)
	large := providerApex
	for i := range 300 { // several messages
		large += fmt.Sprintf("big%d TXT %q\n", i, strings.Repeat("x", 250))
	}
	f.file("interop.zone", string(interop))
	f.file("large.zone", large)
	f.file("old.zone", providerApex+`@ A 192.0.2.1
@ MX 10 mail
mail A 192.0.2.25
www CNAME @
_dmarc TXT "v=DMARC1; p=none"
*.app A 192.0.2.2
sub NS ns.sub
ns.sub A 192.0.2.53
short 60 TXT "x"
`)
	knot, _ := startKnotWith(t, f, map[string]string{interopApex: "interop.zone", "large.test.": "large.zone", "old.test.": "old.zone"},
		transferConfig, map[string]string{
			interopApex: "    acl: open\n", "large.test.": "    acl: keyed\n", "old.test.": "    acl: open\n    dnssec-signing: on\n",
		})
	expect := func(got string, wants ...string) {
		t.Helper()
		for _, want := range wants {
			if !strings.Contains(got, want) {
				t.Errorf("want %q in:\n%s", want, got)
			}
		}
	}
	transfer := func(name string, flags ...string) []string {
		return append([]string{"zone", "import", name, "--axfr", knot, "--create"}, flags...)
	}
	verify := func(name string) []string { return []string{"zone", "verify", name, "--against", knot, "--rate", "0"} }

	// A transfer gives the same records as the file, and they match the server's answers.
	f.gdn(transfer("interop.test")...)
	expect(f.gdn("zone", "import", "interop.test", f.dir+"/interop.zone", "--replace"), "0 added, 0 updated, 0 removed")
	expect(f.gdn(verify("interop.test")...), " 0 differences")

	withKey := func(key string) []string { return transfer("large.test", "--tsig-key-file", f.file("key", key)) }
	expect(f.refused(transfer("large.test")...), "NOTAUTH", "supply a TSIG key")
	expect(f.refused(withKey("hmac-sha256:xfr:d3Jvbmc=")...), "BADSIG")
	expect(f.refused(withKey("hmac-sha256:other:"+transferSecret)...), "BADKEY")
	expect(f.gdn(withKey(`key "xfr" { algorithm hmac-sha256; secret "`+transferSecret+`"; };`)...), "301 added")
	expect(f.gdn(withKey("hmac-md5:legacy:"+transferSecret)...), "301 unchanged")

	expect(f.refused(transfer("old.test", "--strict")...), "remove the DS record", "nothing was imported")
	expect(f.gdnBoth(transfer("old.test")...), "10 added", "(old.test. RRSIG): warning: the zone uses DNSSEC")
	expect(f.gdnBoth(verify("old.test")...), "10 matching record sets, 0 differences", "the provider signs the zone")

	f.gdn("zone", "import", "old.test", "--replace", "--yes-delete", f.file("new.zone", `$TTL 300
@ NS ns.guardyn.test.
@ A 192.0.2.1 ; proxied
mail A 192.0.2.26
www ALIAS @
app TXT "extra"
sub NS ns.sub
ns.sub A 192.0.2.54
short TXT "x"
`))
	expect(f.refused(verify("old.test")...), " 6 differences",
		"difference: old.test MX: only the provider has it\n  provider  10 mail.old.test\n",
		"difference: _dmarc.old.test TXT: only the provider has it", "difference: *.app.old.test A: only the provider has it",
		"difference: app.old.test TXT: the provider does not serve it", "difference: ns.sub.old.test A: the records differ",
		"difference: mail.old.test A: the records differ\n  provider  192.0.2.25\n  guardyn   192.0.2.26\n",
		"the saved origin\n  old.test A\n", "not compared\n  www.old.test ALIAS\n", "short.old.test TXT: provider ttl 60; saved ttl 300",
		"old.test NS: provider ns.provider.test; saved ns.guardyn.test")

	f.gdn("zone", "create", "absent.test")
	expect(f.refused(verify("absent.test")...), "does not serve absent.test: the server responded REFUSED")
}
