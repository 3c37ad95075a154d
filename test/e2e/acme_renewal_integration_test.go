//go:build integration

package e2e_test

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/test/support/testacme"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

// The short form requests each renewal. With GUARDYN_TEST_SOAK, certificates last 72 seconds and
// every renewal happens on schedule.
func TestIntegrationRenewalsUnderTraffic(t *testing.T) {
	t.Parallel()
	t.Run("SQLite", func(t *testing.T) { renewalsUnderTraffic(t, "") })
	t.Run("Postgres", func(t *testing.T) { renewalsUnderTraffic(t, testpg.URL(t)) })
}

func renewalsUnderTraffic(t *testing.T, database string) {
	t.Parallel()
	lifetime := 10 * time.Minute
	if soaking() {
		lifetime = 72 * time.Second
	}
	f := newACMEFleet(t, database, 3, lifetime)
	f.gdn("tls", "add", "example.com", "www", "--managed")
	f.gdn("tls", "add", "example.com", "*", "--managed")
	f.gdn("settings", "set", "example.com", "always_https=on")
	f.gdn("rules", "set", "example.com", "custom", f.file("rules.yaml", `rules: [{expression: 'http.path != "/"', action: block}]`))
	if n := f.ca.Requests(testacme.All); n > 0 {
		t.Errorf("unpublished hosts caused %d requests to the CA", n)
	}
	start := time.Now()
	f.gdn("apply", "--accept-disruption")
	wildcard := f.awaitCertificate(shopHost, "")
	f.awaitCertificate(wwwHost, wildcard)
	t.Logf("first certificates served %s after the apply", time.Since(start).Round(time.Millisecond))
	f.wantOutput(f.gdn("status"), "2 of 2 managed certificates valid")
	f.wantOutput(getFrom(f.apiAddr, "", "/metrics"), `guardyn_acme_attempts_total{result="failed"} 0`)
	defer f.traffic(wwwHost, f.ca.Roots)()
	defer f.traffic(shopHost, f.ca.Roots)()
	renew := func(meanwhile func()) {
		t.Helper()
		old := f.awaitCertificate(wwwHost, "")
		if !soaking() {
			f.gdn("tls", "renew", "example.com", "www")
		}
		meanwhile()
		f.awaitCertificate(wwwHost, old)
	}

	t.Log("rollback to a version from before a renewal")
	f.publishTXT("second")
	renew(func() {})
	f.gdn("rollback", "--accept-disruption", "--wait")

	t.Log("open trial")
	f.gdn("apply", "--coordinated", "--confirm-window", "10m", "--soak", "5m", "--accept-disruption")
	f.serving(3)
	f.gdn("record", "add", "example.com", "pending", "TXT", "edit")
	renew(func() {})
	f.serving(3)
	f.gdn("rollout", "revert")
	f.serving(1)

	t.Log("CA outage")
	f.awaitState(wwwHost, "valid")
	f.ca.Intercept(testacme.All, func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "maintenance", http.StatusServiceUnavailable)
	})
	renew(func() {
		f.await("a failed attempt", func() error {
			if strings.Contains(getFrom(f.apiAddr, "", "/metrics"), `guardyn_certificates{state="failing"} 0`) {
				return errors.New("no certificate is failing")
			}
			return nil
		})
		f.wantOutput(f.gdn("status"), "failing", "503")
		f.ca.Intercept("", nil)
	})

	t.Log("issuer killed during an order")
	f.awaitState(wwwHost, "valid")
	orders, stalled := f.ca.Requests(testacme.NewOrder), f.ca.Stall(testacme.Certificate)
	standby := *f.fleet
	standby.apiAddr = freeAddr(t)
	standby.startControl()
	renew(func() {
		<-stalled
		f.control.Kill()
		f.ca.Intercept("", nil)
		f.startControl()
	})
	if n := f.ca.Requests(testacme.NewOrder) - orders; n != 1 && !soaking() { // a soak also renews the wildcard
		t.Errorf("the renewal took %d orders", n)
	}

	t.Log("signing key rotation")
	next := must(seal.GenerateSigningKey())
	f.trusted = f.key.Public().String() + "," + next.Public().String()
	f.restartEachNode()
	for _, p := range []*process{standby.control, f.control} {
		must(0, p.Cmd.Process.Signal(os.Interrupt))
		<-p.Ended
	}
	f.key = next
	f.startControl()
	f.gdn("keys", "reseal", "--wait")
	renew(func() {})
	f.wantTXT("pending", false)

	t.Log("boot without the old key and without a control plane")
	f.control.Kill()
	f.trusted = ""
	f.restartEachNode()
	f.awaitCertificate(shopHost, "")
	for _, path := range append(must(filepath.Glob(f.dir+"/guardyn.db*")), filepath.Join(f.nodes[0].dir, "managed.log")) {
		if strings.Contains(string(must(os.ReadFile(path))), "PRIVATE KEY") {
			t.Errorf("%s contains an unencrypted key", path)
		}
	}
}
