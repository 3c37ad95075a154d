//go:build integration && allreleases

package compat

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The database recognises these edits by fingerprints that a release has computed.
func TestIntegrationStoredRefusalAndRollbackStillNeedConsent(t *testing.T) {
	each(t, since(fifthRelease), checkStoredConsent)
}

func checkStoredConsent(t *testing.T, r release) {
	origin := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer origin.Close()
	g := newGDN(t, r.binary(t))
	g = g.with(g.bootstrap(sqliteURL)...).with(allowOrigins).at(freeAddr(t))
	stop := g.serve(sqliteURL)
	n := g.addNode("edge", "")
	g.run("site add www.example.com --no-tls --origin " + origin.URL)
	g.run("zone create undone.example")
	g.run(applyDirect)
	g.run("settings set undone.example hsts=1h")
	g.run(applyDirect)
	g.run("rollback --zone undone.example --emergency")
	for client := range byte(8) {
		n.visitFrom(t, net.IPv4(127, 9, client, 1), "/")
	}
	writeFile(t, g.dir, "rules.yaml", "rules: [{expression: 'true', action: block}]\n")
	g.run("rules set example.com custom rules.yaml")
	wantRefusals := func() {
		t.Helper()
		for zone, effect := range map[string]string{"example.com": "blocked", "undone.example": "rolled back"} {
			out, err := g.try("apply --safe --zone " + zone)
			if err == nil || !strings.Contains(out+err.Error(), effect) || !strings.Contains(err.Error(), "--accept") {
				t.Fatalf("%s does not need consent to %q: %v\n%s", zone, effect, err, out)
			}
		}
	}
	wantRefusals()
	n.stop()
	stop()

	g.binary = current(t)
	g.with("GUARDYN_DATABASE_URL=" + sqliteURL).run("migrate")
	defer g.serve(sqliteURL)()
	check(t, os.RemoveAll(filepath.Join(g.dir, "edge"))) // so that replay has no samples with which to find the harm again
	defer g.startNode("edge").stop()
	wantRefusals()
}
