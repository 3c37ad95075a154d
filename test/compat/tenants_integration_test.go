//go:build integration && allreleases

package compat

import (
	"fmt"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

// The second release, which did not verify zones, fills a database for three tenants.
func TestIntegrationTenantsUpgrade(t *testing.T) {
	t.Parallel()
	for name, database := range map[string]string{"sqlite": sqliteURL, "postgres": testpg.URL(t)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGDN(t, secondRelease.binary(t)).with(allowOrigins).at(freeAddr(t))
			g = g.with(g.bootstrap(database)...)
			stop := g.serve(database)
			writeFile(t, g.dir, "pool", `origins: [{name: a, address: "127.0.0.1:1"}]`)
			tenants := map[string]gdn{}
			for _, w := range []string{"alpha", "beta", "gamma"} {
				g.run("workspace create " + w)
				g.run("user create " + w + "@example.com")
				g.run("user grant " + w + "@example.com " + w + " editor")
				token := decode[object](t, g.run("token create t --json --workspace "+w+" --user "+w+"@example.com"))
				tenants[w] = g.with("GUARDYN_TOKEN=" + token["token"].(string))
			}
			served := [][2]string{{"alpha", "example.com"}, {"beta", "corp.example.com"}, {"beta", "example.org"}, {"gamma", "example.net"}}
			for _, z := range served {
				tenants[z[0]].run("zone create " + z[1])
				tenants[z[0]].run("record add " + z[1] + " @ TXT " + z[0])
				tenants[z[0]].run("record add " + z[1] + " corp NS ns.provider.example.")
				tenants[z[0]].run("pool set " + z[1] + " default pool") // they share a private origin
			}
			tenants["gamma"].run("zone create deleted.example")
			g.run(applyDirect)
			tenants["gamma"].run("zone delete deleted.example")
			g.run(applyDirect)
			tenants["beta"].run("zone create draft.example")
			g.run("zone create operator.example")
			stop()

			g = g.using(current(t))
			g.with("GUARDYN_DATABASE_URL=" + database).run("migrate")
			g.serve(database)
			check(t, contains("claims", decode[any](t, g.run("zone claims --json")), []any{
				object{"name": "deleted.example", "workspace": "gamma", "state": "reserved"},
				object{"name": "draft.example", "workspace": "beta", "state": "unverified"},
			}))
			tenants["beta"].run("zone delete draft.example")
			g.run("zone delete operator.example")
			if plan := decode[object](t, g.run("plan --json")); plan["changes"] != 0.0 {
				t.Errorf("the plan is not empty: %v", plan)
			}
			n := g.addNode("edge", "")
			g.run("cluster set auto_publish=safe")
			for _, z := range served {
				n.expectDNS(t, z[1], dns.TypeTXT, fmt.Sprintf("%q", z[0]))
				tenants[z[0]].run("record add " + z[1] + " upgrade TXT done")
			}
			for _, z := range served {
				n.expectDNS(t, "upgrade."+z[1], dns.TypeTXT, `"done"`)
			}
		})
	}
}
