package console_test

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestAbortedRolloutWithRemovedNode(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "www 300 A 192.0.2.1")
	p.apply()
	must(p.client.AddRecord(t.Context(), "example.com", client.RecordEdit{Name: "api", Type: "A", Content: "192.0.2.2"}))
	removed := must(p.client.CreateNode(t.Context(), client.NewNode{Name: "fra-1", Cohort: true}))
	must(p.client.CreateNode(t.Context(), client.NewNode{Name: "fra-2", Cohort: true}))
	v := p.signIn("operator")
	started := v.get("/review").submit("publish", "method", "coordinated", "deadline", "1h").want(303)
	rollout := strings.TrimPrefix(started.Header.Get("Location"), "/console")
	v.get("/history").want(200, ">Voting<")
	p.signIn("viewer").get(example+"/history").want(200, ">On trial<", "/changes/v2?zone=", "hx-trigger=\"every 3s")
	v.get(rollout).submit("stop", "reason", "no vote from "+removed.ID).want(303)
	check(p.client.DeleteNode(t.Context(), "fra-1"))

	name := "removed node " + removed.ID[30:]
	v.get(rollout).want(200, "!"+removed.ID, "no vote from "+name, ">"+name+"<", "/fleet/nodes/fra-2", "!/fleet/nodes/removed")
	v.get("/rollouts").want(200, "!"+removed.ID, "no vote from "+name)
	v.get("/history").want(200, ">Aborted<", rollout, "no vote from "+name)
	v.get(example+"/history").want(200, ">Aborted<", rollout, "no vote from "+name)
	p.signIn("viewer").get(example+"/history").want(200, ">Failed<", "!"+rollout, "!no vote")
}

func TestRollbackNamesVersionsThatChangedTheZone(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "www 300 A 192.0.2.1")
	p.apply()
	p.addZone("a.example", "www 300 A 192.0.2.1")
	p.apply()
	must(p.client.AddRecord(t.Context(), "example.com", client.RecordEdit{Name: "api", Type: "A", Content: "192.0.2.2"}))
	p.apply()
	p.addZone("b.example", "www 300 A 192.0.2.1")
	p.apply()
	must(p.client.Rollback(t.Context(), client.RollbackRequest{Scope: &client.Scope{Zones: []string{"example.com"}}, AcceptDisruption: true}))
	p.signIn("viewer").get(example+"/history").want(200, "Rolled back to version 1")
	p.signIn("operator").get("/review").want(200, "rolled back from version 3")
}

func TestChangedWordsAreMarkedAsText(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", `note 300 TXT "keep <b>old</b> text"`)
	p.apply()
	must(p.client.SetRecords(t.Context(), "example.com", client.RecordSet{Name: "note", Type: "TXT", Contents: []string{"keep <b><i></b> text"}}))
	v := p.signIn("operator")
	want := []string{"keep &lt;b&gt;<mark>old</mark>&lt;/b&gt; text</del>", "keep &lt;b&gt;<mark>&lt;i&gt;</mark>&lt;/b&gt; text</ins>"}
	v.get("/review").want(200, want...)
	p.apply()
	v.get("/history/compare?from=1&to=2").want(200, want...)
}

func TestTimelineTellsChangesApart(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	setOrigin := func(origin string) {
		must(p.client.PutSite(ctx, "www.example.com", client.SiteConfig{Origins: []string{origin}, TLS: "none"}, client.SiteWriteOptions{}))
		must(p.client.Apply(ctx, client.ApplyRequest{Message: "for the platform", AcceptDisruption: true}))
	}
	p.addZone("example.com", "mail 300 A 192.0.2.1")
	setOrigin("127.0.0.1:1")
	setOrigin("127.0.0.1:2")
	note := must(p.client.ChangeZone(ctx, "example.com", addText("note", markup))).Change.ID
	p.awaitTurn(note)
	must(p.client.Rollback(ctx, client.RollbackRequest{Version: 2, AcceptDisruption: true}))

	const moved = "www: origin 127.0.0.1:1 → 127.0.0.1:2"
	viewer, operator := p.signIn("viewer"), p.signIn("operator")
	viewer.get(example+"/history").want(200, moved, "note: added TXT", "note: removed TXT", "Rolled back to version 2", ">Undone<", ">Live<",
		"/changes/"+note, "/changes/v2?zone=example.com", "/changes/v3-v2?zone=example.com", "operator@example.com", "!"+markup, "!for the platform")
	viewer.get("/changes").want(200, "note: added TXT", example+"/history")
	viewer.get("/changes/"+note).want(200, "note: added TXT", "<ins>", example+"/history", "!"+markup)
	viewer.get("/changes/v2?zone=example.com").want(200, moved, "<del>", "<ins>", "!for the platform")
	viewer.get("/changes/v3-v2?zone=example.com").want(200, "Rollback from version 3 to 2", "<del>")
	viewer.get("/changes/v2").want(404)
	viewer.get("/changes/v9?zone=example.com").want(404)
	operator.get("/history?zone=example.com").want(200, moved, "for the platform", "/changes/v2?zone=example.com")
}
