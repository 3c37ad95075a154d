//go:build integration

package acceptance

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
)

const siteConfig = `
resource "guardyn_zone" "it" {
  name          = "example.com"
  force_destroy = true
}
resource "guardyn_site" "it" {
  zone    = guardyn_zone.it.name
  host    = "www"
  origins = [var.origin]
  tls     = "none"
}
`

// acceptance matches the variable that accepts the effects in a warning or an error.
var acceptance = regexp.MustCompile(`GUARDYN_ACCEPT=\S+`)

func record(name, content string) string {
	return fmt.Sprintf("resource \"guardyn_record_set\" %q {\n  zone = guardyn_zone.it.name\n  name = %[1]q\n  type = \"A\"\n  contents = [%q]\n}\n", name, content)
}

func rule(description, expression string) string {
	return fmt.Sprintf("resource \"guardyn_ruleset\" \"it\" {\n  zone = guardyn_zone.it.name\n  phase = \"custom\"\n"+
		"  rules = [{ description = %q, expression = %q, action = \"block\" }]\n}\n", description, expression)
}

// keepVisiting visits both nodes until the returned function is called. Each visit must succeed.
func keepVisiting(t *testing.T, f *fleet) (stop func()) {
	visit := func() {
		for node := 1; node <= 2; node++ {
			if status, body := f.visit(node, "/"); status != 200 {
				t.Errorf("a visit of node %d failed: %d %s", node, status, body)
			}
		}
	}
	for range 10 {
		visit()
	}
	ctx, cancel := context.WithCancel(t.Context())
	var visitor sync.WaitGroup
	visitor.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil && !t.Failed(); <-tick {
			visit()
		}
	})
	stop = func() { cancel(); visitor.Wait() }
	t.Cleanup(stop)
	return stop
}

func TestIntegrationHarmIsPredictedAndRefused(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	m := f.module(siteConfig)
	m.run(0, apply)
	stop := keepVisiting(t, f)

	m.write("main.tf", siteConfig+rule("", "true")+record("db", "192.0.2.1"))
	out := m.run(2, plan, "Warning: This change would harm traffic with guardyn_ruleset.it", "www.example.com: 200 → blocked")
	accept := acceptance.FindString(out)
	m.run(1, apply, "Error: Cannot publish ruleset example.com/custom", "200 → blocked", accept, "guardyn_record_set.db: Creation complete")

	// A refused removal of the zone leaves no draft.
	m.run(0, "state rm guardyn_site.it guardyn_record_set.db")
	m.run(1, destroy, "Cannot delete zone example.com", "GUARDYN_ACCEPT=")
	if status, err := f.api.Config(t.Context()); err != nil || status.HasUnpublishedChanges {
		t.Errorf("after the refusals: %+v, %v", status, err)
	}
	stop()

	m.with(accept).run(0, apply+" -target guardyn_ruleset.it")
	if status, _ := f.visit(1, "/"); status != 403 {
		t.Errorf("the accepted rule is not served: got %d", status)
	}
}

func TestIntegrationDraftsAndRollbacks(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	m := f.module(siteConfig + record("db", "192.0.2.1") + rule("first", "false"))
	m.run(0, apply)

	f.gdn("record", "add", "example.com", "draft", "A", "192.0.2.7")
	m.write("main.tf", siteConfig+record("db", "192.0.2.2")+rule("only the description differs", "false"))
	m.run(0, apply, "2 changed")
	f.gdn("record", "set", "example.com", "db", "A", "192.0.2.8")
	m.run(0, plan)
	if pending := f.gdn("plan"); !strings.Contains(pending, "192.0.2.7") {
		t.Errorf("the apply published or dropped a draft:\n%s", pending)
	}

	f.gdn("rollback", "--zone", "example.com", "--accept-disruption", "--wait")
	m.run(1, apply, `- "192.0.2.1", + "192.0.2.2"`, "gdn discard example.com")
	f.gdn("discard", "example.com")
	m.run(1, apply, "rolled back", "GUARDYN_ACCEPT=")
	m.with("GUARDYN_ACCEPT_ROLLED_BACK=true").run(0, apply, "guardyn_record_set.db: Modifications complete")

	// Another state does not overwrite what exists.
	m.run(0, "state rm guardyn_record_set.db")
	m.run(1, apply, "already exists", "Import the resource")

	// A change that cannot start in time is taken out of the queue.
	f.gdn("change", "freeze", "-m", "test")
	m.write("main.tf", siteConfig+rule("", "http.path == '/old'")+`provider "guardyn" { timeout = "3s" }`)
	m.run(1, apply, "was cancelled while it was queued", "frozen")
}

func TestIntegrationRollbackNeverBlocksTheFix(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	m := f.module(siteConfig + record("db", "192.0.2.1"))
	m.run(0, apply)
	publish := func(address string) {
		t.Helper()
		m.write("main.tf", siteConfig+record("db", address))
		m.run(0, apply, "1 changed")
		m.run(0, plan) // the live zone has the value
	}

	publish("192.0.2.66")
	f.gdn("rollback", "--zone", "example.com", "--safe")
	publish("192.0.2.2")

	// Only the same value needs consent, and the plan says so already.
	publish("192.0.2.77")
	f.gdn("rollback", "--safe")
	accept := acceptance.FindString(m.run(2, plan, "repeats an edit that was rolled back"))
	m.run(1, apply, accept)
	m.with(accept).run(0, apply, "1 changed")

	last, err := f.api.Undo(t.Context(), client.UndoRequest{DryRun: true})
	if err != nil {
		t.Fatal(err)
	}
	f.gdn("undo", last.Target.ID)
	publish("192.0.2.3")
	if status, err := f.api.Config(t.Context()); err != nil || status.HasUnpublishedChanges {
		t.Errorf("after the fix: %+v, %v", status, err)
	}
}

func TestIntegrationZoneOfAColleagueIsNotAdopted(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	f.gdn("zone", "create", "example.net")
	f.gdn("record", "add", "example.net", "draft", "A", "192.0.2.5")
	m := f.module(`resource "guardyn_zone" "it" { name = "example.net" }`)
	m.run(1, "apply -auto-approve", "has saved content")

	// A token that cannot publish leaves no zone behind.
	f.gdn("zone", "delete", "example.net")
	editor, err := f.api.CreateToken(t.Context(), client.NewToken{Name: "editor", Scope: &client.TokenScope{Actions: []string{"read", "edit"}}})
	check(t, err)
	m.with("GUARDYN_TOKEN="+editor.Secret).run(1, "apply -auto-approve", "Cannot create zone")
	if zones := f.gdn("zone", "list"); strings.Contains(zones, "example.net") {
		t.Errorf("the zone is left:\n%s", zones)
	}
}

func TestIntegrationTenantsAndOutage(t *testing.T) {
	t.Parallel()
	f, ctx := startFleet(t), t.Context()
	first := f.module(siteConfig + record("db", "192.0.2.1"))

	me, err := f.api.Whoami(ctx)
	check(t, err)
	plans, err := f.api.Plans(ctx, client.PageOptions{})
	check(t, err)
	workspace, err := f.api.CreateWorkspace(ctx, client.NewWorkspace{Name: "second", Plan: plans.Items[0].Name})
	check(t, err)
	check(t, f.api.SetMembership(ctx, me.Email, client.Membership{Workspace: workspace.ID, Role: "admin"}))
	token := func(scope *client.TokenScope) string {
		created, err := f.api.CreateToken(ctx, client.NewToken{Name: "terraform", Workspace: workspace.ID, Scope: scope})
		check(t, err)
		return "GUARDYN_TOKEN=" + created.Secret
	}
	config := `resource "guardyn_zone" "it" {` + "\nname = \"example.org\"\nforce_destroy = true\n}\n"
	wide := token(&client.TokenScope{Actions: []string{"read", "edit", "plan", "publish"}})
	second := f.module(config).with(wide)
	second.run(0, apply)
	narrow := token(&client.TokenScope{Actions: []string{"read", "edit", "publish"}, Zones: []string{"example.org"}})
	second.write("main.tf", config+record("db", "192.0.2.2"))
	var both sync.WaitGroup
	for name, m := range map[string]*module{"first": first, "second": second.with(narrow)} {
		both.Go(func() {
			t.Run(name, func(t *testing.T) {
				m := &module{t, m.dir, m.env}
				m.run(0, apply)
				m.run(0, plan)
			})
		})
	}
	both.Wait()

	second.with(token(&client.TokenScope{Actions: []string{"read"}})).run(0, plan)
	first.with(wide).run(1, plan, "The token is for another workspace")
	first.with("GUARDYN_TOKEN=wrong").run(1, plan, "checking the token")
	second.run(0, destroy, "2 destroyed")

	f.process.Kill()
	first.run(1, apply, "Cannot use the Guardyn control plane", f.env["GUARDYN_API_URL"])
	first.run(0, "state list", "guardyn_record_set.db guardyn_site.it guardyn_zone.it")
}

func TestIntegrationGuide(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	guide := readFile(t, "../../docs/guide/terraform.md")
	examples := regexp.MustCompile("(?s)```hcl\n(.*?)```").FindAllStringSubmatch(guide, -1)
	m := f.module("")
	m.write("provider.tf", "")
	m.write("main.tf", strings.ReplaceAll(examples[0][1], "127.0.0.1:8090", f.env["GUARDYN_DEMO_ORIGIN"]))
	m.run(0, apply, "3 added")
	if status, body := f.visit(1, "/"); status != 200 {
		t.Errorf("the site is not served: %d %s", status, body)
	}
	m.run(0, "state rm guardyn_zone.main guardyn_record_set.mail guardyn_site.www")
	for _, command := range regexp.MustCompile(`(?m)^tofu (import .*)`).FindAllStringSubmatch(guide, -1) {
		m.run(0, command[1])
	}
	m.run(0, apply, "0 added")
	m.write("rule.tf", examples[1][1])
	m.run(2, plan, regexp.MustCompile(`www.example.com: 200 →.*`).FindString(guide))
}
