//go:build integration

package e2e_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// Knot serves the outside zone and the root, so Unbound sends nothing beyond loopback.
const targetsResolver = `server:
    interface: %s
    outgoing-interface: 127.0.0.1
    do-ip6: no
    do-not-query-localhost: no
    module-config: iterator
    cache-max-ttl: 0
    directory: %q
    username: ""
    chroot: ""
    pidfile: ""
    use-syslog: no
stub-zone:
    name: "."
    stub-addr: %s
stub-zone:
    name: example.com
    stub-addr: %s
`

func TestIntegrationEditsThatLeadNowhereAreStopped(t *testing.T) {
	t.Parallel()
	resolver := freeAddr(t)
	f := newFleet(t, "", 1, func(f *fleet) { f.acme = []string{"GUARDYN_ALIAS_RESOLVERS=" + resolver} })
	outside := f.file("root.zone", "$ORIGIN .\n$TTL 60\n@ SOA ns dns 1 60 60 60 60\n@ NS ns\n"+
		"old.example.net A 127.0.0.1\nnew.example.net A 127.0.0.1\n")
	knot, _ := startKnotWith(t, f, map[string]string{".": outside}, "", nil)
	conf := f.file("unbound.conf", fmt.Sprintf(targetsResolver, atPort(resolver), t.TempDir(), atPort(knot), atPort(f.nodes[0].dns)))
	f.gdn("zone", "import", "example.com", "--create", f.file("example.com.zone", "$TTL 300\n@ A 192.0.2.10\nwww CNAME @\n@ MX 0 @\n"+
		"shop CNAME old.example.net.\nlists MX 10 old.example.net.\nlab NS old.example.net.\n"))
	f.gdn("apply")
	f.serving(1)
	unbound := startBinary(t, installed(t, "unbound", "unbound"), "unbound", nil, "-d", "-c", conf)
	resolves := func(name string, qtype uint16, want string) {
		t.Helper()
		f.await(name, func() error {
			m, err := dns.Exchange(new(dns.Msg).SetQuestion(name, qtype), resolver)
			if err == nil && !strings.Contains(fmt.Sprint(m.Answer), want) {
				return fmt.Errorf("got %v, want %s", m, want)
			}
			return err
		})
	}
	resolves("shop.example.com.", dns.TypeA, "127.0.0.1")

	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "page") }))
	defer origin.Close()
	refusal := f.refused("site", "add", "example.com", "--origin", origin.URL, "--no-tls", "--replace", "--now")
	resolves("www.example.com.", dns.TypeA, "192.0.2.10")
	follow := func(advice string) {
		t.Helper()
		_, commands, offered := strings.Cut(refusal, advice+", run: ")
		if !offered {
			t.Fatalf("want %q in:\n%s", advice, refusal)
		}
		commands, _, _ = strings.Cut(commands, "\n")
		for command := range strings.SplitSeq(commands, " && ") {
			var words []string
			for _, word := range regexp.MustCompile(`'[^']*'|\S+`).FindAllString(command, -1) {
				words = append(words, strings.Trim(word, "'"))
			}
			f.gdn(words[1:]...)
		}
	}
	follow("hint: to keep those names working")
	resolves("example.com.", dns.TypeMX, "direct.example.com.")
	resolves("direct.example.com.", dns.TypeA, "192.0.2.10")
	follow("after that wait") // the resolver already has the new records
	resolves("www.example.com.", dns.TypeA, "192.0.2.53")
	visit := httptest.NewRequest(http.MethodGet, "http://"+f.nodes[0].http+"/", nil)
	visit.Host = "www.example.com"
	resp, err := http.DefaultTransport.RoundTrip(visit)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if !strings.Contains(resp.Header.Get("Location"), "//example.com") {
		t.Errorf("www gets %s, want a redirect to the site", resp.Status)
	}

	editAll := func(run func(...string) string, label, want string) {
		t.Helper()
		for _, e := range [][3]string{{"shop", "CNAME"}, {"lists", "MX", "10 "}, {"lab", "NS"}} {
			target := strings.ReplaceAll(label, "*", e[0]) + ".example.net."
			began := time.Now()
			output := run("record", "set", "example.com", e[0], e[1], e[2]+target, "--now")
			t.Logf("%s %s: %s", e[1], target, time.Since(began).Round(time.Millisecond))
			if !strings.Contains(output, want) {
				t.Errorf("want %q in:\n%s", want, output)
			}
		}
	}
	editAll(f.refused, "typo-*", "which does not exist")
	editAll(f.gdnBoth, "new", "1 outside target")
	if err := unbound.Cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer unbound.Kill()
	editAll(f.gdnBoth, "typo-*", "was not checked")
}
