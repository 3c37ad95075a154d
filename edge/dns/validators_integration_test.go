//go:build integration

package dns

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testport"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
	"github.com/guardyn-edge/guardyn/zone"
)

// TestIntegrationValidators checks the answers of generated zones with Unbound, and their transfers
// with ldns-verify-zone. Unbound caches aggressively, so a wrong type bitmap shows as a missing answer.
func TestIntegrationValidators(t *testing.T) {
	var generated []generatedZone
	anchors := []string{"example.com"}
	for seed := range seeds(8) {
		generated = append(generated, generateZone(t, seed))
		anchors = append(anchors, generated[seed].Name.String())
	}
	child := func(n int, apex string) *zone.Zone { return zoneOf(t, 1000+n, apex, "www 60 A 192.0.2.1") }
	h := hostGenerated(t, generated,
		zoneOf(t, 1000, "example.com", "secure 60 NS ns.z0.example", "insecure 60 NS ns.z0.example", "*.w 60 CNAME none.example.com",
			"secure 60 DS "+testKey(t, "secure.example.com").DS(zone.MustName("secure.example.com")).String(),
			"across 60 CNAME www.secure.example.com", "out 60 CNAME www.insecure.example.com"),
		child(1, "secure.example.com"), child(2, "insecure.example.com"), child(3, "uncut.example.com"),
		child(4, "deep.uncut2.example.com"), child(5, "deep.x.w.example.com"), child(6, "island.example.com"),
	).sign("example.com", "secure.example.com", "island.example.com")
	if err := h.Listen(); err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() { done <- h.Serve(context.Background()) }()
	t.Cleanup(func() { h.Close(); <-done })
	resolve := startUnbound(t, h, anchors)

	for name, secure := range map[string]bool{
		"www.secure": true, "across": true, "out": false, "www.insecure": false, "www.uncut": false,
		"www.deep.uncut2": false, "www.deep.x.w": false, "www.island": false,
	} {
		if m := resolve(name + ".example.com A DO"); len(ofType(m.Answer, mdns.TypeA)) != 1 || m.AuthenticatedData != secure {
			t.Errorf("%s: got %v", name, m)
		}
	}
	validated := 0
	for seed, g := range generated {
		file := filepath.Join(t.TempDir(), "zone")
		var text strings.Builder
		for _, rr := range h.transferred(g.Name.String()) {
			fmt.Fprintln(&text, rr)
		}
		if err := os.WriteFile(file, []byte(text.String()), 0o600); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command("ldns-verify-zone", file).CombinedOutput(); err != nil {
			t.Errorf("ldns-verify-zone: %v\n%s", err, out)
		}
		for _, name := range g.names {
			// The first denial is for a type that no name has. Unbound must not deny the others with it.
			for _, qtype := range slices.Concat([]string{"SSHFP"}, generatedTypes, []string{"NSEC"}) {
				query := name + " " + qtype + " DO"
				want := h.ask(query)
				if !resolvable(want) || qtype == "DS" && name == g.Name.String() { // the parent is not hosted
					continue
				}
				if got := resolve(query); !got.AuthenticatedData || !slices.Equal(dataOf(got.Answer), dataOf(want.Answer)) {
					t.Fatalf("seed %d: Unbound answers %v\nfrom %v", seed, got, want)
				}
				validated++
			}
		}
	}
	if t.Logf("%d answers validated", validated); validated < 100*len(generated) {
		t.Error("too few answers were validated")
	}
}

// resolvable reports whether Unbound can be expected to repeat an answer. It cannot finish a referral
// or an endless chain, and answers ANY from its cache. It wrongly expects a signature on a synthesised
// CNAME if the query is for CNAME or DNAME, or if the chain passes one DNAME twice.
func resolvable(m *mdns.Msg) bool {
	q := m.Question[0]
	dnames, synthesised := ofType(m.Answer, mdns.TypeDNAME), 0
	for _, rr := range m.Answer {
		if rr.Header().Rrtype == mdns.TypeCNAME && redirectedBy(dnames, rr) {
			synthesised++
		}
	}
	if synthesised > len(dnames) || synthesised > 0 && (q.Qtype == mdns.TypeCNAME || q.Qtype == mdns.TypeDNAME) {
		return false
	}
	if len(m.Ns) > 0 {
		return m.Ns[0].Header().Rrtype == mdns.TypeSOA && q.Qtype != mdns.TypeANY
	}
	if q.Qtype == mdns.TypeNSEC && len(m.Answer) > 0 {
		nsec, ok := m.Answer[0].(*mdns.NSEC)
		return ok && !slices.Contains(nsec.TypeBitMap, mdns.TypeCNAME) // it would follow a cached CNAME
	}
	data := slices.DeleteFunc(slices.Clone(m.Answer), func(rr mdns.RR) bool { return rr.Header().Rrtype == mdns.TypeRRSIG })
	return len(data) > 0 && data[len(data)-1].Header().Rrtype == q.Qtype
}

// startUnbound starts a validating resolver that can only reach h, and trusts the keys of anchors.
func startUnbound(t *testing.T, h *hosted, anchors []string) (resolve func(query string) *mdns.Msg) {
	addr, dir := testport.Addr(t), t.TempDir()
	at := strings.NewReplacer(":", "@").Replace
	config := fmt.Sprintf(`server:
  interface: %s
  outgoing-interface: 127.0.0.1
  do-ip6: no
  do-not-query-localhost: no
  do-not-query-address: 128.0.0.0/1
  do-daemonize: no
  username: ""
  chroot: ""
  pidfile: ""
  directory: %q
  use-syslog: no
  val-log-level: 2
  aggressive-nsec: yes
  trust-anchor-signaling: no
`, at(addr), dir)
	for _, apex := range anchors {
		config += fmt.Sprintf("  trust-anchor: \"%s. DNSKEY %s\"\n", apex, testKey(t, apex).DNSKEY)
	}
	for _, apex := range append(anchors, ".") {
		config += fmt.Sprintf("stub-zone:\n  name: %q\n  stub-addr: %s\n", apex, at(h.Addr().String()))
	}
	file := filepath.Join(dir, "unbound.conf")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	client := mdns.Client{Net: "tcp", Timeout: 30 * time.Second}
	var conn *mdns.Conn
	err := testproc.Start(t, "unbound", exec.Command("unbound", "-c", file)).Await(func() (err error) {
		conn, err = client.Dial(addr)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return func(query string) *mdns.Msg {
		m, _, err := client.ExchangeWithConn(queryOf(query), conn)
		if err != nil {
			t.Fatalf("%s: %v", query, err)
		}
		return m
	}
}
