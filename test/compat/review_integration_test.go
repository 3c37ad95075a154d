//go:build integration

package compat

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

const reviewedModule = `
terraform {
  required_providers {
    guardyn = { source = "guardyn.local/guardyn/guardyn" }
  }
}
variable "name" {}
resource "guardyn_record_set" "it" {
  zone     = "open.example"
  name     = var.name
  type     = "TXT"
  contents = ["from-tofu"]
}
`

// expectRefusal runs a command that must fail with a text.
func (g gdn) expectRefusal(args, text string) {
	g.t.Helper()
	out, err := g.try(args)
	if unwrapped := strings.Join(strings.Fields(fmt.Sprint(out, err)), " "); err == nil || !strings.Contains(unwrapped, text) {
		g.t.Fatalf("%s: got %s, want a failure with %q", args, unwrapped, text)
	}
}

func TestIntegrationPipelinesUnderReview(t *testing.T) {
	t.Parallel()
	g, database := newGDN(t, current(t)), testpg.URL(t)
	g = g.with(g.bootstrap(database)...).at(freeAddr(t))
	g.serve(database)
	n := g.addNode("node", "--cohort")
	generateTeam(g)
	ann, bob := g.as("author"), g.as("reviewer")
	ann.run("record add open.example mail TXT first")
	g.run(applyDirect)
	ann.run("review require on")
	g.run("user create ci@example.com")
	g.run("user grant ci@example.com team editor")
	token := decode[object](t, g.run("token create ci --json --workspace team --user ci@example.com --allow edit,publish"))
	ci := g.with(fmt.Sprint("GUARDYN_TOKEN=", token["token"]))
	writeFile(t, g.dir, "main.tf", reviewedModule)
	tofu := ci.openTofu(moduleRoot)

	const sync, create = "sync -f zone.yaml", "apply -auto-approve -var name="
	commit := func(records string) { writeFile(t, g.dir, "zone.yaml", "zone: open.example\nrecords: {"+records+"}\n") }
	request := func(who gdn) object { return decode[object](t, who.run("review request --json open.example")) }
	publish := func(r object) string { return fmt.Sprint("apply --safe --zone open.example --expect ", r["plan_hash"]) }
	serves := func(name, text string) { n.expectDNS(t, name+".open.example", dns.TypeTXT, `"`+text+`"`) }

	// Without an exemption, a pipeline can only save and request.
	commit("mail: {TXT: [unwanted]}")
	tofu.expectRefusal(create+"tofu", "requires a second person")
	ci.expectRefusal(sync+" --publish", "requires a second person")
	ci.run(sync)
	bob.run(fmt.Sprint("review reject ", request(ci)["id"]))
	commit("mail: {TXT: [unwanted]}, git: {TXT: [from-sync]}")
	ci.run(sync)
	synced := request(ci)
	ann.run("record add open.example ann TXT from-ann")
	bob.run("record add open.example bob TXT from-bob")
	anns, bobs := request(ann), request(bob)
	ann.run(publish(synced))
	serves("git", "from-sync")

	// With one, it publishes its own values. The requests and the rejection remain.
	g.run(fmt.Sprint("review exempt ", token["id"], " on"))
	tofu.expectRefusal(create+"ann", "ann.open.example")
	commit("mail: {TXT: [first]}, git: {TXT: [from-sync]}, more: {TXT: [from-sync]}")
	ci.run(sync + " --publish")
	tofu.run(create + "tofu")
	serves("more", "from-sync")
	serves("tofu", "from-tofu")
	ci.expectRefusal("apply --safe", "only for its own edits")
	g.run("apply --safe")

	ann.expectRefusal(publish(anns), "requires a second person")
	ann.run(publish(bobs))
	bob.run(publish(anns))
	serves("ann", "from-ann")
	serves("bob", "from-bob")
	ci.run("apply --safe")
	serves("mail", "first")
	tofu.run("plan -detailed-exitcode -var name=tofu")
}

// generateTeam creates a workspace with two admins and two zones.
func generateTeam(g gdn) {
	g.run("workspace create team")
	g.run("workspace admin-publish team on")
	for _, name := range []string{"author", "reviewer"} {
		email := name + "@example.com"
		g.run("user create " + email)
		g.run("user grant " + email + " team admin")
		created := g.run("token create --json --workspace team --user " + email + " " + name)
		writeFile(g.t, g.dir, name+".token", decode[object](g.t, created)["token"].(string))
	}
	g.as("author").run("zone create open.example")
	g.as("author").run("zone create rejected.example")
}
