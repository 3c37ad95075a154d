//go:build integration

package e2e_test

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testacme"
)

// The issuer's own tests check the timing, and a switch after several hours, in virtual time.
func TestIntegrationSitesAddedBeforeTheirDNSSwitch(t *testing.T) {
	t.Parallel()
	const sites = 50
	m, old := newMachine(t, gdn), netip.MustParseAddr("127.0.0.2")
	node := netip.MustParseAddrPort(m.http)
	var mu sync.Mutex
	failed := map[string]map[string]bool{} // the challenges that the old server received, by host
	listener := must(net.Listen("tcp", netip.AddrPortFrom(old, node.Port()).String()))
	defer listener.Close()
	go func() {
		_ = http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			if failed[r.Host] == nil {
				failed[r.Host] = map[string]bool{}
			}
			failed[r.Host][r.URL.Path] = true
			http.NotFound(w, r)
		}))
	}()
	ca := testacme.Start(t, testacme.Options{HTTPPort: int(node.Port())})
	ca.Resolve(old)
	m.standalone(ca.Environ(), "--allow-origins", "127.0.0.1")
	origin := startOrigin(t)
	name := func(i int) string { return fmt.Sprintf("site%d.example.com", i) }
	for i := range sites {
		m.gdn("site", "add", name(i), "--origin", origin)
	}
	m.gdn("apply")
	awaitStatus := func(text string, n int) {
		t.Helper()
		m.await(text, func() error {
			if out := m.gdn("tls", "status"); strings.Count(out, text) != n {
				return fmt.Errorf("got\n%s", out)
			}
			return nil
		})
	}
	awaitStatus("waiting for the name to reach a node", sites)

	// One more site uses up its own budget, and no other.
	m.gdn("site", "add", "www.example.net", "--origin", origin)
	m.gdn("apply")
	m.await("a refusal", func() error {
		if _, err := m.try(nil, "tls", "renew", "--failing", "example.net"); err == nil || !strings.Contains(err.Error(), "a new order can start at") {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})
	awaitStatus("limit of 5 failed orders", 1)
	m.fails("a new order can start at", nil, "tls", "renew", "example.net", "www")

	ca.Resolve(node.Addr())
	switched, client := time.Now(), &edgeNode{https: m.https}
	for i := range sites {
		m.await("HTTPS", func() error { _, err := client.visit(name(i), ca.Roots); return err })
	}
	t.Logf("%d sites had HTTPS %s after the switch", sites, time.Since(switched).Round(time.Millisecond))
	mu.Lock()
	defer mu.Unlock()
	for host, challenges := range failed {
		if len(challenges) > 5 {
			t.Errorf("%s failed %d validations", host, len(challenges))
		}
	}
}
