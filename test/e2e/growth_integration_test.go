//go:build integration

package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/test/support/testacme"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

// TestIntegrationFromStandaloneToFleet adds nodes by hand, and follows "Move to PostgreSQL" in
// high-availability.md.
func TestIntegrationFromStandaloneToFleet(t *testing.T) {
	t.Parallel()
	m, database := newMachine(t, gdn), "GUARDYN_DATABASE_URL="+testpg.URL(t)
	ca := testacme.Start(t, testacme.Options{HTTPPort: int(netip.MustParseAddrPort(m.http).Port())})
	trust, apiURL := []string{"SSL_CERT_FILE=" + ca.RootFile}, strings.Replace(m.api, "127.0.0.1", "https://localhost", 1)
	gdnOn := func(env []string, args ...string) string {
		t.Helper()
		out, err := m.try(env, args...)
		m.must(err)
		return out
	}
	awaitAPI := func() {
		t.Helper()
		m.await("the API", func() error {
			_, err := m.try(append(trust, "GUARDYN_API_URL="+apiURL, "GUARDYN_TOKEN="+m.operatorToken()), "zone", "list")
			return err
		})
	}

	// The API gets its certificate before anything is published.
	m.roots = ca.Roots
	m.standalone(append(ca.Environ(), trust...), "--api-host", "localhost", "--allow-origins", "127.0.0.1")
	awaitAPI()
	if link := m.gdn("console"); !strings.HasPrefix(link, apiURL+"/console/sign-in") {
		t.Errorf("the console's link is %s", link)
	}
	m.gdn("site", "add", siteHost, "--origin", "http://"+startOrigin(t))
	m.gdn("apply")
	serial := m.servedCertificate()

	var visits atomic.Int64
	var visitors sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	stopVisits := func() { cancel(); visitors.Wait() }
	defer stopVisits()
	visit := func(node *machine) {
		for _, h2 := range []bool{false, true} {
			browser := node.client(h2, false)
			visitors.Go(func() {
				for wait.Sleep(ctx, 10*time.Millisecond) {
					if visits.Add(1); !t.Failed() {
						if err := postPage(browser, "https"); err != nil {
							t.Errorf("a visit to %s failed: %v", node.https, err)
						}
					}
				}
			})
		}
	}
	visit(m)
	nodes := []*machine{m}
	join := func(name, address string) {
		t.Helper()
		node := newMachine(t, gdn)
		file := node.file("edge.env", gdnOn(trust, "node", "add", name, "--cohort", "--env", "--addresses", address))
		node.roots, node.server = ca.Roots, startBinary(t, gdn, name, append(trust, "GUARDYN_STATE_DIR="+node.data,
			"GUARDYN_HTTP_LISTEN="+node.http, "GUARDYN_HTTPS_LISTEN="+node.https, "GUARDYN_DNS_LISTEN="+node.dns,
			"GUARDYN_ADMIN_LISTEN="+node.admin), "edge", "--env-file", file)
		m.await(name+" ready", func() error { return httpOK("http://" + node.admin + "/readyz") })
		visit(node)
		resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, node.dns)
		}}
		if got, err := resolver.LookupHost(ctx, siteHost+"."); !slices.Equal(got, []string{address}) {
			t.Errorf("%s resolves the site to %v, %v", name, got, err)
		}
		nodes = append(nodes, node)
	}
	join("second", "192.0.2.2")

	// The built-in control plane stops before the backup, so that no write is lost.
	control := m.file("control.env", m.gdn("standalone", "--data", m.data, "--print-control-env")+database+"\n")
	settings, err := os.ReadFile(filepath.Join(m.data, "settings.env"))
	m.must(err)
	m.must(os.WriteFile(filepath.Join(m.data, "settings.env"), append(settings, "GUARDYN_CONTROL_URL="+apiURL+"\n"...), 0o600))
	_, err = m.restart(nil)
	m.must(err)
	m.gdn("backup", "--data", m.data, "move.tar.gz")
	gdnOn([]string{database}, "restore", "move.tar.gz")
	planes := []string{freeAddr(t), freeAddr(t)}
	for i, addr := range planes {
		startBinary(t, gdn, fmt.Sprint("control-", i), []string{"GUARDYN_LISTEN=" + addr, "GUARDYN_API_CHALLENGE_LISTEN=" + freeAddr(t)},
			"serve", "--env-file", control)
		m.await("a control plane", func() error {
			_, err := m.try(append(trust, "GUARDYN_API_URL="+strings.Replace(addr, "127.0.0.1", "https://localhost", 1),
				"GUARDYN_TOKEN="+m.operatorToken()), "zone", "list")
			return err
		})
	}
	startBalancerAt(t, m.api, planes, 0) // takes the place of the change to the API's DNS record
	awaitAPI()
	join("third", "192.0.2.3")
	// The restarted node has backed off while the API was down, and cannot vote until it has joined again.
	for _, node := range nodes {
		m.await("a member of the cohort", func() error {
			resp, err := http.Get("http://" + node.admin + "/deephealth")
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			if err == nil && !strings.Contains(string(body), `"cohort": true`) {
				err = fmt.Errorf("got %s", body)
			}
			return err
		})
	}

	gdnOn(trust, "record", "add", "example.com", "note", "TXT", "fleet")
	gdnOn(trust, "apply", "--coordinated", "--deadline", "2m", "--wait")
	var listed []client.Node
	m.must(json.Unmarshal([]byte(gdnOn(trust, "node", "list", "--json")), &listed))
	if len(listed) != 3 || slices.ContainsFunc(listed, func(n client.Node) bool { return !n.Cohort || n.Version != 2 }) {
		t.Errorf("the nodes are %+v", listed)
	}
	for _, node := range nodes {
		if got := node.servedCertificate(); got != serial {
			t.Errorf("%s serves certificate %s, want %s", node.https, got, serial)
		}
	}
	stopVisits()
	if orders := ca.Requests(testacme.NewOrder); orders != 2 || visits.Load() < 20 {
		t.Errorf("%d visits and %d orders, want one order each for the site and the API", visits.Load(), orders)
	}
	t.Logf("%d visits", visits.Load())
}

func (m *machine) operatorToken() string {
	var secrets struct {
		Token string `json:"operator_token"`
	}
	text, err := os.ReadFile(filepath.Join(m.data, "secrets.json"))
	m.must(err)
	m.must(json.Unmarshal(text, &secrets))
	return secrets.Token
}
