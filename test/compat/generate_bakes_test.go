//go:build integration && fixtures

package compat

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/guardyn-edge/guardyn/internal/testing/testwait"
)

// generateSharedBake leaves the bake that bakes_test.go describes, with a value of on_bake_harm.
func generateSharedBake(g gdn, onHarm string) {
	t := g.t
	g = g.bootstrapFixture(sqliteURL).with(allowFiles)
	defer g.serve(sqliteURL)()
	g.run("cluster set on_bake_harm=" + onHarm)
	n := g.addNode("node", "--cohort")
	for _, dir := range []string{"shop-old", "shop-new", "blog-old", "blog-new"} {
		path := filepath.Join(g.dir, "www", dir)
		check(t, os.MkdirAll(path, 0o755))
		writeFile(t, path, "index.html", dir)
	}
	for _, site := range movedSites {
		g.run(fmt.Sprintf("site add %s.example.com --no-tls --files %s/%[1]s-old", site, fixtureFiles))
	}
	g.run(applyDirect)

	// The freeze makes both edits wait, so that the queue publishes them together.
	g.run("change freeze -m together")
	changes := map[string]string{}
	for _, site := range movedSites {
		move := fmt.Sprintf("site set %s.example.com --files %s/%[1]s-new --now --timeout 2s", site, fixtureFiles)
		_, timedOut := g.try(move)
		open := decode[[]object](t, g.run("change list --open --json"))
		if len(open) != len(changes)+1 {
			t.Fatalf("open changes: %v; the edit ended with: %v", open, timedOut)
		}
		changes[site] = open[0]["id"].(string)
	}
	g.run("change resume")
	for _, id := range changes {
		g.run("change wait " + id)
	}
	writeFile(t, g.dir, "changes.json", encode(t, changes))
	testwait.Eventually(t, "the shared bake", func() error { return g.sharesBake(changes, onHarm) })
	n.stop()
	g.remove("node/functions", "node/run")
}
