//go:build integration

package compat

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

func (g gdn) using(binary string) gdn {
	g.binary = binary
	return g
}

// mixedFleet starts a control plane and a cohort of one released and one current node. They proxy
// www.example.com to an origin whose cacheable response is the value of page.
func mixedFleet(t *testing.T, control, cli string) (g gdn, nodes []node, page *atomic.Int64) {
	page = new(atomic.Int64)
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "max-age=3600")
		fmt.Fprint(w, page.Load())
	}))
	t.Cleanup(origin.Close)
	g = newGDN(t, control).with(allowOrigins).at(freeAddr(t))
	g = g.with(g.bootstrap(sqliteURL)...)
	g.serve(sqliteURL)
	nodes = []node{
		g.using(lastRelease.binary(t)).addNode("old-node", "--cohort"),
		g.using(current(t)).addNode("new-node", "--cohort"),
	}
	g = g.using(cli)
	writeFile(t, g.dir, "zone", "@ 300 NS ns.example.net.\nwww 300 A 192.0.2.1 ; proxied\n")
	writeFile(t, g.dir, "pool", fmt.Sprintf("origins: [{name: a, address: %q}]", origin.Listener.Addr()))
	g.run("zone import example.com zone --create")
	g.run("pool set example.com default pool")
	g.run(applyDirect)
	for _, n := range nodes {
		n.expectDNS(t, "www.example.com", dns.TypeA, "192.0.2.53")
		n.expectPage(t, "www.example.com", "0")
	}
	return g, nodes, page
}

func TestIntegrationMixedVersions(t *testing.T) {
	t.Parallel()
	g, nodes, page := mixedFleet(t, current(t), lastRelease.binary(t))
	g.run("record add example.com @ TXT trial")
	g.run(applyTrial)
	page.Store(1)
	g.run("purge example.com --all --wait")
	for _, n := range nodes {
		n.expectDNS(t, "example.com", dns.TypeTXT, `"trial"`)
		n.expectPage(t, "www.example.com", "1")
	}
	for _, command := range []string{
		"status", "plan", "history", "audit", "node list", "keys check", "rollout status",
		"rollout history", "pool status example.com", "purge list example.com",
		"zone export example.com", "export -o zones",
		"rollback --accept-disruption --wait",
	} {
		g.run(command)
	}
	g.run("sync -f zones")
	for _, n := range nodes {
		n.expectDNS(t, "example.com", dns.TypeTXT, "")
	}
	compareAdmin(t, "http://"+nodes[0].admin, "http://"+nodes[1].admin)
}

func TestIntegrationStagesWithAReleasedNode(t *testing.T) {
	t.Parallel()
	g, nodes, _ := mixedFleet(t, current(t), current(t))
	// This can wait minutes for the build of another release, and a trial ends if a node is down that long.
	released := g.using(lastRelease.binary(t))
	g.run("node label new-node role=canary")
	g.run("node label old-node role=old")
	g.run("record add example.com @ TXT staged")
	g.run(applyTrial + " --canary role=old")
	for _, n := range nodes {
		n.expectDNS(t, "example.com", dns.TypeTXT, `"staged"`)
	}

	// The long soak holds this trial in its first stage, which the released node is not in.
	g.run("record set example.com @ TXT next")
	g.run("apply --coordinated --confirm-window 1h --soak 10m --canary role=canary")
	nodes[1].expectDNS(t, "example.com", dns.TypeTXT, `"next"`)
	nodes[0].expectDNS(t, "example.com", dns.TypeTXT, `"staged"`)

	// The released node votes again after a restart, and the trial continues.
	nodes[0].stop()
	nodes[0] = released.startNode("old-node")
	testwait.Eventually(t, "the second vote", func() error {
		health, err := request("GET", "http://"+nodes[0].admin+"/deephealth", "", nil)
		if err != nil || decode[object](t, health)["rollout"].(object)["acked"] != true {
			return fmt.Errorf("%s, %v", health, err)
		}
		return nil
	})
	if status := decode[object](t, g.run("rollout status --json")); status["on_trial"] != true {
		t.Errorf("the trial has ended: %v", status)
	}
	nodes[0].expectDNS(t, "example.com", dns.TypeTXT, `"staged"`)
	g.run("rollback --emergency --wait")
	for _, n := range nodes {
		n.expectDNS(t, "example.com", dns.TypeTXT, `"staged"`)
	}
}

func TestIntegrationMixedFleetSignsAndUpdates(t *testing.T) {
	t.Parallel()
	for name, control := range map[string]string{"current": current(t), "released": lastRelease.binary(t)} {
		t.Run(name+" control plane", func(t *testing.T) {
			t.Parallel()
			g, nodes, _ := mixedFleet(t, control, control)
			g = g.using(current(t))
			g.run("dnssec enable example.com")
			key := decode[tsigKey](t, g.run(addTSIGKey))
			dnskey := nodes[0].awaitDNSKEY(t)
			for i, receiver := range nodes {
				name := fmt.Sprintf("node%d.dyn.example.com", i)
				receiver.expectUpdate(t, key, name, dns.RcodeSuccess)
				for _, n := range nodes {
					n.expectSigned(t, name, dnskey)
				}
			}
		})
	}
}

func TestIntegrationMixedBridge(t *testing.T) {
	t.Parallel()
	var urls []string
	for _, binaries := range [][2]string{{lastRelease.binary(t), current(t)}, {current(t), lastRelease.binary(t)}} {
		g := lastRelease.unpack(t, "bridge-sqlite").using(binaries[0])
		g, _ = g.startBridge("file:bridge.yaml", "sqlite:rollouts.db", "")
		g = g.using(binaries[1])
		g.rollBridge(3)
		g.run("bridge plan next.yaml")
		urls = append(urls, g.getenv("GUARDYN_BRIDGE_URL"))
	}
	compareAdmin(t, urls[0], urls[1])
}

// compareAdmin checks that a current process has the health routes and metrics of a released one.
func compareAdmin(t *testing.T, releasedURL, currentURL string) {
	metricType := regexp.MustCompile(`# TYPE guardyn_.*\n`)
	for _, path := range []string{"/healthz", "/readyz", "/deephealth", "/metrics"} {
		want, err := request("GET", releasedURL+path, "", nil)
		check(t, err)
		got, err := request("GET", currentURL+path, "", nil)
		check(t, err)
		for _, line := range metricType.FindAllString(want, -1) {
			if !strings.Contains(got, line) {
				t.Errorf("%s lacks %q", path, line)
			}
		}
	}
}
