//go:build integration

package compat

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

func TestIntegrationLargeSnapshotSurvivesUpgradeAndDowngrade(t *testing.T) {
	each(t, liveReleases, func(t *testing.T, r release) {
		g := newGDN(t, current(t)).at(freeAddr(t))
		g = g.with(g.bootstrap(sqliteURL)...)
		released := g.using(r.binary(t))
		stopControl := g.serve(sqliteURL)
		writeFile(t, g.dir, "zone", largeZone())
		g.run("zone import example.com zone --create")
		g.run(applyDirect)
		n := released.addNode("node", "")
		n.expectDNS(t, "host0.example.com", dns.TypeA, "")
		n.stop()

		var pid int
		g.pid = &pid
		n = g.startNode("node")
		g.run("record add example.com new A 192.0.2.1")
		g.run(applyDirect)
		n.expectDNS(t, "new.example.com", dns.TypeA, "192.0.2.1")
		kill(t, pid)
		n.stop()
		stopControl()

		// The killed node left its snapshot in chunks. A release that cannot read them must not start.
		readsChunks := slices.Contains(since(thirdRelease), r)
		if readsChunks {
			n = released.startNode("node")
			n.expectDNS(t, "new.example.com", dns.TypeA, "192.0.2.1")
			n.stop()
		} else {
			_, err := released.with("GUARDYN_NODE_TOKEN="+readFile(t, g.dir, "node.token"), "GUARDYN_STATE_DIR=node",
				"GUARDYN_DNS_LISTEN="+freeAddr(t), "GUARDYN_HTTP_LISTEN="+freeAddr(t), "GUARDYN_ADMIN_LISTEN="+freeAddr(t)).try("edge")
			if !strings.Contains(fmt.Sprint(err), "run the newer build") {
				t.Errorf("the release with the directory of a killed node: %v", err)
			}
		}
		for _, build := range []gdn{g, released} {
			n = build.startNode("node")
			n.expectDNS(t, "new.example.com", dns.TypeA, "192.0.2.1")
			n.stop()
		}
	})
}

func kill(t testing.TB, pid int) {
	process, err := os.FindProcess(pid)
	check(t, err)
	check(t, process.Kill())
}
