//go:build integration

package compat

import (
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/miekg/dns"
)

const upgradeFirst = "upgrade the control plane first"

func TestIntegrationReleasedControlPlanePublishesOnlyWaysBack(t *testing.T) {
	t.Parallel()
	released, nodes, _ := mixedFleet(t, lastRelease.binary(t), lastRelease.binary(t))
	g := released.using(current(t))
	expectNote := func(want string) {
		t.Helper()
		for _, n := range nodes {
			n.expectDNS(t, "example.com", dns.TypeTXT, want)
		}
	}
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "app") }))
	defer origin.Close()
	released.run("site add app.example.com --no-tls --now --origin " + origin.URL)
	released.run("record add example.com @ TXT first --now")
	writeCertificate(t, g.dir)
	const upload = "tls add example.com www --cert cert.pem --key key.pem"
	for _, command := range []string{
		"status", "plan", "history", "audit", "node list", "keys check", "rollout history",
		"pool status example.com", "purge example.com --all --wait", "purge list example.com", "export --version 3 -o zones",
	} {
		g.run(command)
	}

	g.run("record set example.com @ TXT saved")
	saved := g.run("zone export example.com")
	for _, command := range []string{
		applyDirect, applyTrial, "sync -f zones", "sync -f zones --now", "discard example.com", "zone rm example.com",
		"zone import example.com zone --replace", "record add example.com other TXT a --now", "record add example.com other TXT a --publish",
		"site set app.example.com --maintenance --response-header X-A:b --now", upload + " --now", "export -o saved",
	} {
		if out, err := g.try(command); err == nil || !strings.Contains(out+err.Error(), upgradeFirst) {
			t.Errorf("gdn %s: got %v\n%s", command, err, out)
		}
	}
	if now := g.run("zone export example.com"); now != saved {
		t.Errorf("the refused commands changed the zone to:\n%s", now)
	}
	expectNote(`"first"`)

	released.run(applyDirect)
	g.run("rollback --emergency")
	expectNote(`"first"`)
	released.run("discard example.com")

	published := decode[struct {
		Change struct {
			ID string `json:"id"`
		} `json:"change"`
	}](t, released.run("record set example.com @ TXT live --now --json"))
	expectNote(`"live"`)
	g.run("undo " + published.Change.ID)
	expectNote(`"first"`)

	released.run("record set example.com @ TXT again --now")
	g.run("rollback")
	expectNote(`"first"`)
	released.run("discard example.com")

	g.run("site set app.example.com --maintenance --maintenance-exempt 192.0.2.7 --now")
	if _, err := request(http.MethodGet, "http://"+nodes[0].http, "", http.Header{"Host": {"app.example.com"}}); err == nil || !strings.Contains(err.Error(), "503") {
		t.Errorf("a paused site: got %v", err)
	}
	g.run("site set app.example.com --maintenance=false --now")
	nodes[0].expectPage(t, "app.example.com", "app")
}

func TestIntegrationReleasedControlPlaneRenewsCertificates(t *testing.T) {
	t.Parallel()
	released, _, _ := mixedFleet(t, lastRelease.binary(t), lastRelease.binary(t))
	g := released.using(current(t))
	const hook = "tls add example.com www.example.com --cert cert.pem --key key.pem --publish --timeout 10m"
	g.run("tls add example.com www.example.com --managed") // it has no certificate to lose
	for _, years := range []int{100, 200} {
		writeCertificateFor(t, g.dir, years)
		g.run(hook)
	}
	// Only the live certificate decides whether an upload is older.
	writeCertificateFor(t, g.dir, 220)
	g.run("tls add example.com www.example.com --cert cert.pem --key key.pem")
	writeCertificateFor(t, g.dir, 210)
	g.run(hook)

	writeCertificateFor(t, g.dir, 150)
	if out, err := g.try(hook); err == nil || !strings.Contains(out+err.Error(), upgradeFirst) {
		t.Errorf("an older certificate: got %v\n%s", err, out)
	}
	if status := decode[object](t, g.run("status --json")); status["has_unpublished_changes"] != false {
		t.Errorf("the renewal is not live: %v", status)
	}
}

func writeCertificate(t testing.TB, dir string) { writeCertificateFor(t, dir, 200) }

func writeCertificateFor(t testing.TB, dir string, years int) {
	pair := testcert.New(&x509.Certificate{
		DNSNames:  []string{"www.example.com"},
		NotBefore: time.Unix(0, 0), NotAfter: time.Now().AddDate(years, 0, 0),
	}, nil)
	writeFile(t, dir, "cert.pem", string(pair.CertPEM))
	writeFile(t, dir, "key.pem", string(pair.KeyPEM))
}
