package console_test

import (
	"html"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

func addText(name, text string) client.ChangeSet {
	return client.ChangeSet{Message: text, Operations: []client.Operation{{Op: "add", Name: name, Type: "TXT", Contents: []string{`"` + text + `"`}}}}
}

func (p *page) follow() *page {
	return p.visitor.get(strings.TrimPrefix(p.want(303).Header.Get("Location"), "/console"))
}

// awaitTurn waits until the change at a path has left the queue. A request returns without waiting for
// that if the queue is slow.
func (p *plane) awaitTurn(path string) {
	id := strings.TrimPrefix(path, "/changes/")
	testwait.Until(p.t, "the turn of change "+id, func() bool { return must(p.client.Change(p.t.Context(), id)).State != client.ChangeQueued })
}

// decided follows a submission to the page of its change, once that has left the queue.
func (p *plane) decided(submitted *page) *page {
	p.awaitTurn(submitted.follow().path)
	return submitted.follow()
}

func TestFreezeAndUndo(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	p.addZone("example.com", "www 300 A 192.0.2.1")
	p.apply()
	operator, admin := p.signIn("operator"), p.signIn("admin")
	escaped := html.EscapeString(markup)
	admin.get("/changes").want(200, "The queue is empty", "!Freeze", "!hx-trigger")
	operator.get("/changes").submit("freeze", "reason", "secret "+markup).follow().want(200, "secret "+escaped, "!"+markup)
	admin.get("/zones").want(200, "Publishing is frozen", "!secret")

	dropped := "/changes/" + must(p.client.ChangeZone(ctx, "example.com", addText("a", markup))).Change.ID
	kept := "/changes/" + must(p.client.ChangeZone(ctx, "example.com", addText("b", "kept"))).Change.ID
	for _, path := range []string{dropped, kept} {
		testwait.Until(t, "the reason of "+path, func() bool { return must(p.client.Change(ctx, strings.TrimPrefix(path, "/changes/"))).Reason != nil })
	}
	admin.get("/changes").want(200, ">Queued<", dropped, escaped, "!"+markup, "hx-trigger")
	admin.get("/zones").want(200, ">Queued<", "until an operator resumes it")
	admin.get(example+"/dns").want(200, ">Queued<", "until an operator resumes it", dropped, "/state?tab=dns")
	admin.get(dropped).want(200, "add record a.example.com", escaped, "!"+markup, "until an operator resumes it", "!Undo…")
	admin.send("POST", dropped+"/undo", "do=undo&reviewed=cancel&csrf="+admin.get("/zones").values("sign-out").Get("csrf")).want(200, `role="alert" tabindex`, `!value="undo"`)
	operator.get(example+"/history").want(200, dropped+"/undo", "a: add TXT", "!"+markup)
	operator.get(dropped+"/undo").want(200, "out of the queue").submit("undo").follow().want(200, ">Cancelled<", "!hx-trigger", "!Undo…")
	operator.get(dropped+"/undo").want(200, "There is nothing to undo", `!value="undo"`)
	whileQueued := operator.get(kept + "/undo")

	operator.get("/changes").submit("resume").follow().want(200, "!Publishing is frozen")
	p.awaitTurn(kept)
	admin.get(example+"/state?tab=dns").want(200, ">Live<", "no node is connected", `aria-current="page">DNS`)
	admin.get(kept).want(200, ">Published<", "0 of 0 nodes", "!Undo…")
	admin.get(kept+"/undo").want(200, "operator or a token", `!value="undo"`)
	whileQueued.submit("undo").want(200, "nothing was published", "What the undo publishes")
	operator.get(kept).want(200, ">Published<", "Undo…")
	p.decided(operator.get(kept+"/undo").want(200, "<ins>", "!Only a summary").submit("undo")).want(200, "Undo of example.com", "<del>", kept)
	operator.get(kept).want(200, ">Undone<", "!Undo…")

	must(p.client.CreateWorkspace(ctx, client.NewWorkspace{Name: "Other", Plan: "standard"}))
	check(p.client.SetMembership(ctx, "admin@example.com", client.Membership{Workspace: "Other", Role: "admin"}))
	p.tokens["other"] = must(p.client.CreateToken(ctx, client.NewToken{Name: "other", User: "admin@example.com", Workspace: "Other"})).Secret
	other := p.signIn("other")
	other.get("/changes").want(200, "!example.com/history")
	other.get(kept).want(404)
	other.get(kept + "/undo").want(404)
}

func TestAdminWhoCannotPublishUndoesAWaitingChange(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	p.addZone("example.com", "www 300 A 192.0.2.1")
	p.apply()
	must(p.client.SetFreeze(ctx, client.Freeze{Frozen: true}))
	token := must(p.client.CreateToken(ctx, client.NewToken{Name: "ci", Scope: &client.TokenScope{Actions: []string{"edit", "publish"}}}))
	pipeline := must(client.New(p.url, token.Secret, nil))
	queued := "/changes/" + must(pipeline.ChangeZone(ctx, "example.com", addText("a", "text"))).Change.ID
	p.signIn("editor").get(queued+"/undo").want(200, `!value="undo"`)
	p.signIn("admin").get(queued+"/undo").submit("undo").follow().want(200, ">Cancelled<")
}

func TestUndoOfVersionsAndRollbacks(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	p.addZone("example.com", "www 300 A 192.0.2.1")
	p.addZone("example.org", "www 300 A 192.0.2.1")
	p.apply()
	for _, zone := range []string{"example.com", "example.org"} {
		must(p.client.AddRecord(ctx, zone, client.RecordEdit{Name: "note", Type: "TXT", Content: "text"}))
	}
	p.apply()
	must(p.client.Rollback(ctx, client.RollbackRequest{Version: 1, AcceptDisruption: true}))
	v, admin := p.signIn("operator"), p.signIn("admin")
	const rollback, version = "/changes/v2-v1/undo?zone=example.com", "/changes/v2/undo?zone=example.com"
	admin.get(example+"/history").want(200, "!Undo…")
	admin.get(rollback).want(200, `!value="undo"`, "!example.org")
	v.get(example+"/history").want(200, rollback, "!"+version)
	p.decided(v.get(rollback).wantBoxes("undo", 0, 0).submit("undo")).want(200, "Undo of 2 zones", "/changes/v2-v1?zone=example.com")
	v.get(example+"/history").want(200, version, "!"+rollback)
	p.decided(v.get(version).want(200, "changes to 2 zones", "example.org").submit("undo")).want(200, ">Published<", "note: removed TXT")

	// The node never votes, so the rollout stays open.
	must(p.client.CreateNode(ctx, client.NewNode{Name: "fra-1", Cohort: true}))
	must(p.client.AddRecord(ctx, "example.com", client.RecordEdit{Name: "tried", Type: "TXT", Content: "text"}))
	v.get("/review").submit("publish", "method", "trial", "deadline", "1h").want(303)
	v.get("/changes/v5/undo?zone=example.com").want(200, "is in a rollout").submit("undo").follow().want(200, ">Failed<", "!Undo…")
}

func TestReviewBesideOtherPublications(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	p.addObjects()
	p.addZone("example.org", "www 300 A 192.0.2.1")
	p.apply()
	v, tenant := p.signIn("operator"), p.signIn("editor")
	edit := func(zone, name string) {
		must(p.client.AddRecord(ctx, zone, client.RecordEdit{Name: name, Type: "TXT", Content: "text"}))
	}
	edit("example.org", "first")
	reviewed := v.get("/review")
	p.awaitTurn(must(p.client.ChangeZone(ctx, "example.com", addText("a", "elsewhere"))).Change.ID)
	p.decided(reviewed.submit("publish")).want(200, "Change of example.org", ">Published<", "<dd>3</dd>")

	// The node never votes, so the rollout stays open.
	must(p.client.CreateNode(ctx, client.NewNode{Name: "fra-1", Cohort: true}))
	tenant.get(example+"/origins/pool?name=web").submit("object", "origin0.address", "127.0.0.1:4").want(303)
	tenant.get(example+"/origins").want(200, "An operator reviews")
	v.get("/review").submit("publish", "method", "trial", "deadline", "1h", "accept_disruption", "on").want(303)
	tenant.get(example+"/origins").want(200, ">On trial<", "New address on trial", "!not published", "!waiting to be", "!An operator reviews")

	edit("example.org", "second")
	v.get("/review?zone=example.org").want(200, "joins the queue").submit("publish").follow().want(200, "Change of example.org", ">Queued<")
	tenant.get("/zones").want(200, ">On trial<", ">Queued<", `!active">Pending<`)
}

func TestBannerExplainsAutomaticPublishing(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	p.addZone("example.com", "www 300 A 192.0.2.1")
	p.apply()
	p.signIn("operator").get("/policy").submit("policy", "auto_publish", "safe").want(303)
	must(p.client.ImportZone(ctx, "example.com", strings.NewReader("www 300 A 192.0.2.2"), client.ImportOptions{Replace: true, YesDelete: true}))
	p.signIn("viewer").get(example+"/dns").want(200, ">Needs review<", "can interrupt traffic", "!An operator reviews")
}
