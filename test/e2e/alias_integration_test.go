//go:build integration

package e2e_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/miekg/dns"
)

func TestIntegrationAliasOutlivesItsResolver(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "", 1)
	writeTarget := func(address string) string {
		text := "$ORIGIN example.net.\n$TTL 2\n@ SOA ns dns 1 60 60 60 2\n@ NS ns\nsite CNAME lb\nlb A " + address + "\n"
		for i := range 100 { // too large for UDP
			text += fmt.Sprintf("big A 198.51.100.%d\n", i)
		}
		return f.file("example.net.zone", text)
	}
	resolver, knot := startKnotWith(t, f, map[string]string{"example.net.": writeTarget("192.0.2.1")}, "", nil)
	n := f.nodes[0]
	restart := func() {
		n.Kill()
		n.start()
	}
	f.nodeEnv = []string{"GUARDYN_ALIAS_RESOLVERS=" + resolver}
	restart()
	answers := func(name string, qtype uint16, want string) error {
		m, err := dns.Exchange(new(dns.Msg).SetQuestion(name, qtype), n.dns)
		if err != nil {
			return err
		}
		got := fmt.Sprint(dns.RcodeToString[m.Rcode], " ", len(m.Answer))
		if len(m.Answer) > 0 {
			// Addresses rotate, so name the lowest.
			got += " " + dns.Field(slices.MinFunc(m.Answer, func(a, b dns.RR) int { return strings.Compare(a.String(), b.String()) }), 1)
		}
		if got != want {
			return fmt.Errorf("%s %s: got %q, want %q", name, dns.Type(qtype), got, want)
		}
		return nil
	}
	expect := func(address string) {
		t.Helper()
		for _, err := range []error{
			answers("example.com.", dns.TypeA, "NOERROR 1 "+address), answers("example.com.", dns.TypeAAAA, "NOERROR 0"),
			answers("example.com.", dns.TypeTXT, "NOERROR 1 text"), answers("big.example.com.", dns.TypeA, "NOERROR 16 198.51.100.0"),
		} {
			if err != nil {
				t.Error(err)
			}
		}
	}
	f.gdn("zone", "import", "example.com", "--create", f.file("example.com.zone", "$TTL 300\n@ CNAME site.example.net.\n@ TXT text\nbig ALIAS big.example.net.\n"))
	f.gdn("apply", "-m", "aliases")
	f.serving(1)
	expect("192.0.2.1")

	writeTarget("192.0.2.2")
	if err := knot.Cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	f.await("the alias follows its target", func() error { return answers("example.com.", dns.TypeA, "NOERROR 1 192.0.2.2") })

	knot.Kill()
	failing := func() error {
		resp, err := http.Get("http://" + n.admin + "/metrics")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if body, _ := io.ReadAll(resp.Body); !strings.Contains(string(body), "guardyn_edge_alias_targets_failing 2\n") {
			return fmt.Errorf("the targets are not failing:\n%s", body)
		}
		return nil
	}
	f.await("lookups fail", failing)
	expect("192.0.2.2")
	restart()
	expect("192.0.2.2")
	f.await("lookups fail after the restart", failing)
	expect("192.0.2.2")

	f.gdn("record", "add", "example.com", "new", "ALIAS", "new.example.net")
	f.gdn("apply", "-m", "unresolvable")
	f.serving(2)
	if err := answers("new.example.com.", dns.TypeA, "SERVFAIL 0"); err != nil {
		t.Error(err)
	}
}
