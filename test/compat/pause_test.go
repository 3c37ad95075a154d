package compat

import (
	"net/http"
	"testing"
)

// In the fixture "pause", a freeze holds two changes: first a move of shop.example.com from the
// directory shop-old to shop-new, and then a pause of blog.example.com. The file changes.json has
// each site's change. Before the freeze, an edit gave the zone its second disabled rule.
func TestReleasedQueuedPauseGoesFirst(t *testing.T) {
	each(t, since(ninthRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "pause")
		renewRows(g, sqliteURL)
		g = g.upgrade(sqliteURL).with(allowFiles)
		g.serve(sqliteURL)
		n := g.startNode("node")
		changes := decode[map[string]string](t, readFile(t, g.dir, "changes.json"))

		rules := decode[any](t, g.run("change show --json "+changes["rules"]))
		check(t, contains("the edit of rules", rules, decode[any](t, readFile(t, g.dir, "rules.json"))))

		g.run("change resume")
		published := map[string]object{}
		for _, site := range movedSites {
			g.run("change wait " + changes[site])
			published[site] = decode[object](t, g.run("change show --json "+changes[site]))
		}
		pause, move := published["blog"], published["shop"]
		if pause["version"].(float64) >= move["version"].(float64) {
			t.Errorf("the pause has version %v, and the move has %v", pause["version"], move["version"])
		}
		n.expectStatus(t, "blog.example.com/", http.StatusServiceUnavailable)
		n.expectPage(t, "shop.example.com", "shop-new")
	})
}
