package compat

import (
	"fmt"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// In the fixtures "bake-warn" and "bake-rollback", version 2 has moved each of these sites from its
// directory SITE-old to SITE-new, and is still baking. The file changes.json has each site's change.
var movedSites = []string{"shop", "blog"}

// sharesBake returns an error unless the changes are in one bake, which rolls back as onHarm says.
func (g gdn) sharesBake(changes map[string]string, onHarm string) error {
	for site, id := range changes {
		shown := g.run("change show --json " + id)
		change := decode[object](g.t, shown)
		if err := contains(site, change, object{"bake": object{"version": 2.0}}); err != nil {
			return fmt.Errorf("%w\n%s", err, shown)
		}
		_, rollsBack := change["bake"].(object)["rollback_until"]
		if rollsBack != (onHarm == "rollback") {
			return fmt.Errorf("the bake does not %s:\n%s", onHarm, shown)
		}
	}
	return nil
}

func TestReleasedSharedBakeContinues(t *testing.T) {
	each(t, since(eighthRelease), func(t *testing.T, r release) {
		for _, onHarm := range []string{"warn", "rollback"} {
			t.Run(onHarm, func(t *testing.T) {
				t.Parallel()
				checkSharedBake(r.unpack(t, "bake-"+onHarm), onHarm)
			})
		}
	})
}

func checkSharedBake(g gdn, onHarm string) {
	t := g.t
	renewRows(g, sqliteURL)
	g = g.upgrade(sqliteURL).with(allowFiles)
	g.serve(sqliteURL)
	n := g.startNode("node")
	settings := decode[object](t, g.run("cluster show --json"))
	if requested := settings["bake"] == "30m"; requested != (onHarm == "rollback") {
		t.Errorf("the bakes used to %s, and the settings are now %v", onHarm, settings)
	}
	changes := decode[map[string]string](t, readFile(t, g.dir, "changes.json"))
	testwait.Eventually(t, "the shared bake", func() error { return g.sharesBake(changes, onHarm) })

	// Each edit of the version is still a change of its own.
	g.run("undo " + changes["shop"])
	n.expectPage(t, "shop.example.com", "shop-old")
	n.expectPage(t, "blog.example.com", "blog-new")

	// A new change gets the same kind of bake.
	moved := decode[object](t, g.run("site set blog.example.com --json --now --files "+fixtureFiles+"/shop-new"))
	bake := moved["change"].(object)["bake"].(object)
	if _, rollsBack := bake["rollback_until"]; rollsBack != (onHarm == "rollback") {
		t.Errorf("the bakes used to %s, and a new one is %v", onHarm, bake)
	}
}
