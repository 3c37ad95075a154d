//go:build integration

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

func schemaIsUnchanged(t *testing.T) bool {
	files, err := os.ReadDir(filepath.Join(moduleRoot, "controlplane/store/migrations/sqlite"))
	check(t, err)
	return len(files) == lastSchema
}

func TestIntegrationMigrationWaitsForOlderPlanes(t *testing.T) {
	t.Parallel()
	for name, database := range map[string]string{"SQLite": sqliteURL, "PostgreSQL": testpg.URL(t)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGDN(t, lastRelease.binary(t)).at(freeAddr(t))
			g = g.with(g.bootstrap(database)...)
			stop := g.serve(database)
			g.run("zone create example.com")
			g.run("apply")
			next := g.using(current(t)).with("GUARDYN_DATABASE_URL=" + database)
			_, err := next.try("migrate")
			if schemaIsUnchanged(t) {
				check(t, err) // there is nothing to migrate
			} else if !strings.Contains(fmt.Sprint(err), "an older control plane is running") {
				t.Fatalf("migrating beside the release: %v", err)
			}
			g.run("zone create example.org")
			stop()
			next.run("migrate")
		})
	}
}
