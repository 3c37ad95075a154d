//go:build integration

package e2e_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testacme"
)

const providerSecret = "c2VjcmV0LW9mLXRoZS1vdXRzaWRlLXByb3ZpZGVyLTEyMw=="

// startOutsideKnot serves example.com with updates, and returns a function that reads its TXT records.
func startOutsideKnot(t *testing.T, address string) func(name string) []string {
	dir := t.TempDir()
	writeFile(t, dir+"/zone", "$TTL 1\n@ SOA localhost. hostmaster 1 5 2 86400 1\n@ NS localhost.\n@ TXT ready\n")
	writeFile(t, dir+"/knot.conf", fmt.Sprintf(`server:
    rundir: "%[1]s"
    listen: %[2]s
database:
    storage: "%[1]s"
key:
  - id: acme
    algorithm: hmac-sha256
    secret: %[3]s
acl:
  - id: acme
    key: acme
    action: update
zone:
  - domain: example.com
    file: "%[1]s/zone"
    acl: acme
`, dir, strings.Replace(address, ":", "@", 1), providerSecret))
	startBinary(t, installed(t, "knotd", "knot"), "knot", nil, "-c", dir+"/knot.conf")
	return func(name string) []string { return txtFrom(address, name) }
}

// installGuideHook writes the hook of the TLS guide, with dir in place of /etc/letsencrypt.
func (f *fleet) installGuideHook(dir string) (path string) {
	guide := must(os.ReadFile("../../docs/guide/tls.md"))
	script := regexp.MustCompile("#!/bin/sh[^`]*").Find(guide)
	created := f.gdn("token", "create", "certbot", "--zone", "example.com", "--allow", "edit,publish")
	path = f.file("guardyn-hook", strings.NewReplacer(
		"/etc/letsencrypt", dir, "gdn tls", gdn+" tls", "https://guardyn.example.com", "http://"+f.apiAddr,
		"gdn_…", regexp.MustCompile(`gdn_\S+`).FindString(created),
	).Replace(string(script)))
	if err := os.Chmod(path, 0o700); err != nil {
		f.t.Fatal(err)
	}
	return path
}

func TestIntegrationCertbotRenewsWithTheGuidesHook(t *testing.T) {
	t.Parallel()
	provider, dir, id := freeAddr(t), t.TempDir(), newIdentity(t)
	lookup := startOutsideKnot(t, provider)
	ca := testacme.Start(t, testacme.Options{TXT: lookup})
	f := newFleet(t, "", 1, func(f *fleet) {
		f.identity, f.recipient, f.cohort = id.String(), id.Recipient().String(), true
		f.acme = []string{"GUARDYN_ALIAS_RESOLVERS=" + ca.Resolver.String()}
		f.nodeEnv = f.acme
	})
	f.await("Knot", func() error {
		if lookup("example.com.") == nil {
			return errors.New("no answer")
		}
		return nil
	})
	node := f.nodes[0]
	certbot := func(args ...string) {
		args = append(args, "--non-interactive", "--server", ca.Directory, "--config-dir", dir, "--work-dir", dir, "--logs-dir", dir)
		f.runClient(true, []string{"REQUESTS_CA_BUNDLE=" + ca.CAFile}, "certbot", args...)
	}
	renew := func() { certbot("renew", "--force-renewal", "--no-random-sleep-on-renew") }
	previous := ""
	wantOnlyRenewed := func() {
		t.Helper()
		live := filepath.Join(dir, "live", "example.com")
		want := must(tls.LoadX509KeyPair(live+"/fullchain.pem", live+"/privkey.pem")).Leaf.SerialNumber.String()
		if got, err := node.visit(wwwHost, ca.Roots); got != want || got == previous {
			t.Fatalf("the node serves %q after %q, want %q: %v", got, previous, want, err)
		}
		previous = want
		for _, name := range []string{"draft.example.com.", "mistake.example.com.", "tried.example.net."} {
			if txtFrom(node.dns, name) != nil {
				t.Errorf("%s is published", name)
			}
		}
	}

	f.gdn("zone", "create", "example.com")
	host, port, _ := net.SplitHostPort(provider)
	credentials := f.file("rfc2136.ini", fmt.Sprintf("dns_rfc2136_server = %s\ndns_rfc2136_port = %s\ndns_rfc2136_name = acme\n"+
		"dns_rfc2136_secret = %s\ndns_rfc2136_algorithm = HMAC-SHA256\n", host, port, providerSecret))
	f.gdn("apply", "--safe")
	certbot("certonly", "--agree-tos", "--register-unsafely-without-email", "--dns-rfc2136", "--dns-rfc2136-credentials", credentials,
		"--dns-rfc2136-propagation-seconds", "1", "-d", "example.com", "-d", "*.example.com", "--deploy-hook", f.installGuideHook(dir))
	f.gdn("site", "add", wwwHost, "--origin", f.origin)
	f.gdn("apply", "--accept-disruption", "--wait")
	wantOnlyRenewed()

	repository := t.TempDir()
	f.gdn("export", "-o", repository)
	zoneFile := filepath.Join(repository, "example.com.yaml")
	exported := string(must(os.ReadFile(zoneFile))) + "ignore_certificates: [example.com, '*.example.com']\n"
	merge := func(address string) {
		writeFile(t, zoneFile, exported+"lists: {office: {kind: ip, items: ["+address+"]}}\n")
		f.wantOutput(f.gdnBoth("sync", "-f", repository, "--now"), "keeps what it has")
	}

	// Beside a broken draft.
	f.gdn("site", "set", wwwHost, "--origin", freeAddr(t))
	f.gdn("record", "add", "example.com", "draft", "TXT", "x")
	f.gdn("record", "add", "example.com", "draft", "CNAME", "www.example.com.")
	renew()
	merge("192.0.2.1")
	wantOnlyRenewed()

	// During another zone's trial.
	f.gdn("zone", "create", "example.net")
	f.gdn("record", "add", "example.net", "tried", "TXT", "x")
	f.gdn("apply", "--zone", "example.net", "--coordinated", "--confirm-window", "20m", "--soak", "5m")
	trial := strings.Fields(strings.Split(f.gdn("change", "list", "--open"), "\n")[1])[0]
	var renewing sync.WaitGroup
	renewing.Go(renew)
	f.await("a queued renewal", func() error {
		if open := f.gdn("change", "list", "--open"); !strings.Contains(open, "queued") {
			return errors.New(open)
		}
		return nil
	})
	f.gdn("undo", trial)
	renewing.Wait()
	merge("192.0.2.2")
	wantOnlyRenewed()

	// Before a rollback.
	f.gdn("record", "add", "example.com", "mistake", "TXT", "x", "--publish", "--wait")
	renew()
	f.wantOutput(f.gdn("rollback", "--emergency", "--wait"), "to undo that renewal")
	wantOnlyRenewed()
}
