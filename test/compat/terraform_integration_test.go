//go:build integration && allreleases

package compat

import "testing"

func TestIntegrationReleasedTerraformState(t *testing.T) {
	each(t, since(thirdRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "terraform").upgrade(sqliteURL)
		g.serve(sqliteURL)
		g.startNode("node")
		tofu := g.openTofu(moduleRoot)
		// A plan that is not empty exits with 2. Without a refresh, it depends on the state alone.
		tofu.run("plan -detailed-exitcode -refresh=false")
		tofu.run("plan -detailed-exitcode")

		// The provider can also change what the release created.
		writeFile(t, g.dir, "ttl_override.tf", `resource "guardyn_record_set" "it" { ttl = 77 }`)
		tofu.run("apply -auto-approve")
		records := decode[any](t, g.run("record list example.com --name mail --json"))
		check(t, contains("records", records, []any{object{"ttl": 77.0}}))
	})
}
