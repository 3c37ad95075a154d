//go:build integration && fixtures

package compat

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"github.com/miekg/dns"
)

// addPages saves a site that serves the named files. Unlike an origin, they are part of the fixture.
func (g gdn) addPages(site string, names ...string) {
	dir := filepath.Join(g.dir, "www", site)
	check(g.t, os.MkdirAll(dir, 0o755))
	for _, name := range names {
		writeFile(g.t, dir, name, name)
	}
	g.run(fmt.Sprintf("site add %s.example.com --no-tls --files %s/%[1]s", site, fixtureFiles))
}

// blockPaths saves one rule for each path, in place of the zone's earlier rules.
func (g gdn) blockPaths(paths ...string) {
	var rules []object
	for _, path := range paths {
		rules = append(rules, object{"expression": fmt.Sprintf("http.path == %q", path), "action": "block"})
	}
	writeFile(g.t, g.dir, "rules.json", encode(g.t, object{"rules": rules}))
	g.run("rules set example.com custom rules.json")
}

// generateHolds leaves two nodes on hold behind later versions. holds_test.go lists those versions.
func generateHolds(g gdn) {
	t := g.t
	g = g.bootstrapFixture(sqliteURL).with(allowFiles)
	defer g.serve(sqliteURL)()
	following, conflicting := g.addNode("following", ""), g.addNode("conflicting", "")
	publish := func(version string, to ...node) {
		g.run("record set other.example @ TXT " + version)
		g.run("apply --direct --accept-disruption")
		for _, n := range to {
			n.expectDNS(t, "other.example", dns.TypeTXT, `"`+version+`"`)
		}
	}

	g.run("zone create other.example")
	g.addPages("www", "cart", "admin")
	g.addPages("staff", "index.html")
	publish("v1", following, conflicting)
	g.blockPaths("/cart")
	g.run(applyDirect)
	g.blockPaths("/cart", "/admin")
	publish("v3", following, conflicting)
	g.run("node hold following --undo 2 --yes")
	g.run("node hold conflicting --undo 2 --yes")

	writeFile(t, g.dir, "users", "ann:$2a$04$abcdefghijklmnopqrstuuJ1oVzlAvKXFZ0r1QvXqkqJ6s9sQ9F2e\n")
	g.run("site set staff.example.com --htpasswd users")
	publish("v4", following, conflicting)
	following.expectStatus(t, cartPage, http.StatusOK)
	following.expectProtections(t)
	following.stop()

	g.blockPaths("/cart/debug", "/admin")
	publish("v5", conflicting)
	conflicting.stop()
	g.keepNodeState("following", 1)
	g.keepNodeState("conflicting", 1)
	g.remove("users", "rules.json")
}

// writePHPApplication writes the files that expectPHPSite requests. Each contains its own name.
func (g gdn) writePHPApplication() {
	for _, name := range []string{"index.php", "admin/login.php", "lib/setup.php", "assets/site.css", "backup.txt"} {
		path := filepath.Join("www/app", name)
		check(g.t, os.MkdirAll(filepath.Join(g.dir, filepath.Dir(path)), 0o755))
		writeFile(g.t, g.dir, path, name)
	}
}

// generatePHP publishes a PHP site.
func generatePHP(g gdn) {
	g = g.bootstrapFixture(sqliteURL).with(allowFiles)
	defer g.serve(sqliteURL)()
	g.writePHPApplication()
	defer g.serveScripts()()
	n := g.addNode("node", "")
	g.run(fmt.Sprintf("site add php.example.com --no-tls --php unix:%s/php.sock --php-root %[1]s/app "+
		"--php-static /assets --php-scripts /admin --now", fixtureFiles))
	n.expectPHPSite(g.t)
	n.stop()
	g.keepNodeState("node", 1)
}

// generateTraffic leaves a node whose table of outcomes has one visit from each of several clients.
func generateTraffic(g gdn) {
	g = g.bootstrapFixture(sqliteURL).with(allowFiles)
	stop := g.serve(sqliteURL)
	n := g.addNode("node", "")
	g.addPages("www", learnedPath)
	g.run(applyDirect)
	for client := range byte(releasedVisits) {
		n.visitFrom(g.t, net.IPv4(127, 9, client, 1), learnedPath)
	}
	n.stop()
	stop()
	g.expectStoredVisits(releasedVisits)
	g.keepNodeState("node", 1)
	g.remove("control.db")
}
