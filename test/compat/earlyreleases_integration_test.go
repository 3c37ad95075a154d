//go:build integration && allreleases

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/testing/testpg"
	"github.com/guardyn-edge/guardyn/internal/testing/testwait"
)

func TestIntegrationReleasedNodeNeverServesASignedZone(t *testing.T) {
	each(t, earlyReleases, func(t *testing.T, r release) {
		g, nodes, _ := mixedFleet(t, r, current(t), current(t))
		if _, err := g.try("dnssec enable example.com"); !strings.Contains(fmt.Sprint(err), "1 of 2 nodes do not support") {
			t.Fatalf("enabling beside a released node: %v", err)
		}
		nodes[0].stop()
		g.run("node rm old-node")
		g.run("dnssec enable example.com")
		g.run("dnssec vouch example.com") // the zone has no delegation to observe
		testwait.Until(t, "the node confirms the key", func() bool {
			return decode[object](t, g.run("dnssec status example.com --json"))["waits_until"] != nil
		})

		nodes[1].stop()
		released := g.using(r.binary(t))
		_, err := released.with("GUARDYN_NODE_TOKEN="+readFile(t, g.dir, "new-node.token"), "GUARDYN_STATE_DIR=new-node",
			"GUARDYN_DNS_LISTEN="+freeAddr(t), "GUARDYN_HTTP_LISTEN="+freeAddr(t), "GUARDYN_ADMIN_LISTEN="+freeAddr(t)).try("edge")
		if !strings.Contains(fmt.Sprint(err), "run the newer build") {
			t.Errorf("the downgraded node: %v", err)
		}
		empty := released.addNode("empty-node", "")
		testwait.Eventually(t, "a refused poll", func() error {
			health, err := request("GET", "http://"+empty.admin+"/deephealth", "", nil)
			if err != nil || decode[object](t, health)["polls_failed"] == 0.0 {
				return fmt.Errorf("%s, %v", health, err)
			}
			if decode[object](t, health)["serving"] != false {
				t.Errorf("a released node got the configuration: %s", health)
			}
			return nil
		})
	})
}

func (r release) hasCurrentSchema(t *testing.T) bool {
	migrations := func(root string) int {
		files, err := os.ReadDir(filepath.Join(root, "store/migrations/sqlite"))
		check(t, err)
		return len(files)
	}
	source, err := r.source()
	check(t, err)
	return migrations(source) == migrations(moduleRoot)
}

func TestIntegrationMigrationWaitsForOlderPlanes(t *testing.T) {
	each(t, releases, func(t *testing.T, r release) {
		for name, database := range map[string]string{"SQLite": sqliteURL, "PostgreSQL": testpg.URL(t)} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				g := newGDN(t, r.binary(t)).at(freeAddr(t))
				g = g.with(g.bootstrap(database)...)
				stop := g.serve(database)
				g.run("zone create example.com")
				g.run("apply")
				next := g.using(current(t)).with("GUARDYN_DATABASE_URL=" + database)
				_, err := next.try("migrate")
				if r.hasCurrentSchema(t) {
					check(t, err) // there is nothing to migrate
				} else if !strings.Contains(fmt.Sprint(err), "an older control plane is running") {
					t.Fatalf("migrating beside the release: %v", err)
				}
				g.run("zone create example.org")
				stop()
				next.run("migrate")
			})
		}
	})
}
