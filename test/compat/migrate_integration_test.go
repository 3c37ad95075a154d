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

func (r release) hasCurrentSchema(t *testing.T) bool {
	migrations := func(root string) int {
		files, err := os.ReadDir(filepath.Join(root, "controlplane/store/migrations/sqlite"))
		check(t, err)
		return len(files)
	}
	source, err := r.source()
	check(t, err)
	return migrations(source) == migrations(moduleRoot)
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
			if lastRelease.hasCurrentSchema(t) {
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
