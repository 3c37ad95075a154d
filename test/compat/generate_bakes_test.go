//go:build integration && fixtures

package compat

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// generateSharedBake leaves the bake that bakes_test.go describes. onHarm is warn or rollback.
func generateSharedBake(g gdn, onHarm string) {
	t := g.t
	g = g.bootstrapFixture(sqliteURL).with(allowFiles)
	defer g.serve(sqliteURL)()
	if onHarm == "rollback" {
		g.run("cluster set bake=30m")
	}
	n := g.addFileSites()

	// The freeze makes both edits wait, so that the queue publishes them together.
	g.run("change freeze -m together")
	changes := map[string]string{}
	for _, site := range movedSites {
		move := fmt.Sprintf("site set %s.example.com --files %s/%[1]s-new", site, fixtureFiles)
		changes[site] = g.leaveQueued(move)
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

// addFileSites starts a node, and publishes each of movedSites with its directory SITE-old.
func (g gdn) addFileSites() node {
	t := g.t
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
	return n
}

// leaveQueued runs an edit during a freeze, and returns the ID of its change.
func (g gdn) leaveQueued(edit string) string {
	before := decode[[]object](g.t, g.run("change list --open --json"))
	_, timedOut := g.try(edit + " --now --timeout 2s")
	open := decode[[]object](g.t, g.run("change list --open --json"))
	if len(open) != len(before)+1 {
		g.t.Fatalf("open changes: %v; the edit ended with: %v", open, timedOut)
	}
	return open[0]["id"].(string)
}

// generatePause leaves the queue that pause_test.go describes.
func generatePause(g gdn) {
	t := g.t
	g = g.bootstrapFixture(sqliteURL).with(allowFiles)
	defer g.serve(sqliteURL)()
	n := g.addFileSites()

	rules := "rules:\n"
	for _, path := range []string{"/first", "/second"} {
		rules += fmt.Sprintf("- {expression: 'http.path == %q', action: block, enabled: false}\n", path)
		rules += fmt.Sprintf("- {expression: 'http.path == %q', action: block}\n", path+"/private")
		writeFile(t, g.dir, "rules.yaml", rules)
		g.run("rules set example.com custom rules.yaml --now")
	}
	edit := decode[[]object](t, g.run("change list --json"))[0]["id"].(string)
	shown := decode[object](t, g.run("change show --json "+edit))
	writeFile(t, g.dir, "rules.json", encode(t, object{"version": shown["version"], "edits": shown["edits"]}))

	g.run("change freeze -m upgrade")
	move := g.leaveQueued("site set shop.example.com --files " + fixtureFiles + "/shop-new")
	pause := g.leaveQueued("site set blog.example.com --maintenance")
	writeFile(t, g.dir, "changes.json", encode(t, object{"rules": edit, "shop": move, "blog": pause}))
	n.stop()
	g.remove("node/functions", "node/run", "rules.yaml")
}
