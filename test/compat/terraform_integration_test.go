//go:build integration && allreleases

package compat

import (
	"reflect"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

func TestIntegrationReleasedTerraformState(t *testing.T) {
	each(t, since(thirdRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "terraform").upgrade(sqliteURL)
		g.serve(sqliteURL)
		g.startNode("node")
		tofu := g.openTofu(moduleRoot)
		// A plan that is not empty exits with 2. Without a refresh, it depends on the state alone.
		if r == thirdRelease {
			checkOnlySensitivityChanges(t, tofu)
		} else {
			tofu.run("plan -detailed-exitcode -refresh=false")
		}
		tofu.run("plan -detailed-exitcode")

		// The provider can also change what the release created.
		writeFile(t, g.dir, "ttl_override.tf", `resource "guardyn_record_set" "it" { ttl = 77 }`)
		tofu.run("apply -auto-approve")
		records := decode[any](t, g.run("record list example.com --name mail --json"))
		check(t, contains("records", records, []any{object{"ttl": 77.0}}))
	})
}

// checkOnlySensitivityChanges plans without a refresh, for a state from before a site's request_headers.
// OpenTofu calls it an update to mark that attribute as sensitive, and a provider cannot add the mark.
func checkOnlySensitivityChanges(t *testing.T, tofu gdn) {
	type plan struct {
		Resources []struct {
			Type   string `json:"type"`
			Change struct {
				Actions []string `json:"actions"`
				Before  object   `json:"before"`
				After   object   `json:"after"`
			} `json:"change"`
		} `json:"resource_changes"`
	}
	tofu.run("plan -refresh=false -out=plan.out")
	resources := decode[plan](t, tofu.run("show -json plan.out")).Resources
	if len(resources) == 0 {
		t.Fatal("the plan has no resources")
	}
	for _, r := range resources {
		action := strings.Join(r.Change.Actions, ", ")
		expected := action == "no-op" || (action == "update" && r.Type == "guardyn_site")
		if !expected || !reflect.DeepEqual(r.Change.Before, r.Change.After) {
			t.Errorf("%s: %s from %v to %v", r.Type, action, r.Change.Before, r.Change.After)
		}
	}
}

func TestIntegrationReleasedProviderPublishes(t *testing.T) {
	t.Parallel()
	g := lastRelease.unpack(t, "terraform").upgrade(sqliteURL)
	g.serve(sqliteURL)
	n := g.with(allowOrigins, allowFiles).addNode("edge", "")
	source, err := lastRelease.source()
	check(t, err)
	tofu := g.openTofu(source)
	tofu.run("plan -detailed-exitcode")
	writeFile(t, g.dir, "text_override.tf", `resource "guardyn_record_set" "txt" { contents = ["upgraded"] }`)
	tofu.run("apply -auto-approve")
	n.expectDNS(t, "note.example.com", dns.TypeTXT, `"upgraded"`)
}

func TestIntegrationProviderNeedsACurrentControlPlane(t *testing.T) {
	t.Parallel()
	g := lastRelease.unpack(t, "terraform").using(lastRelease.binary(t)).upgrade(sqliteURL)
	g.serve(sqliteURL)
	tofu := g.openTofu(moduleRoot)
	writeFile(t, g.dir, "text_override.tf", `resource "guardyn_record_set" "txt" { contents = ["upgraded"] }`)
	_, err := tofu.try("apply -auto-approve")
	// OpenTofu wraps its messages.
	if err == nil || !strings.Contains(strings.Join(strings.Fields(err.Error()), " "), upgradeFirst) {
		t.Errorf("got %v", err)
	}
	if records := g.run("record list example.com"); strings.Contains(records, "upgraded") {
		t.Errorf("the edit was saved:\n%s", records)
	}
}
