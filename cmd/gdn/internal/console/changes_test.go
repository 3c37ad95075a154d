package console_test

import (
	"html"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/testing/testwait"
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

func TestFreezeCancelAndRevert(t *testing.T) {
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
	admin.get(dropped).want(200, "add record a.example.com", escaped, "!"+markup, "until an operator resumes it", "!Cancel change", "!Revert…")
	admin.send("POST", dropped, "do=cancel&csrf="+admin.get("/zones").values("sign-out").Get("csrf")).want(200, ">Queued<", `role="alert" tabindex`)
	operator.get(dropped).submit("cancel").follow().want(200, ">Cancelled<", "!hx-trigger", "!Cancel change")

	operator.get("/changes").submit("resume").follow().want(200, "!Publishing is frozen")
	p.awaitTurn(kept)
	admin.get(example+"/state?tab=dns").want(200, ">Live<", "no node is connected", `aria-current="page">DNS`)
	admin.get(kept).want(200, ">Published<", "0 of 0 nodes", "!Revert…")
	admin.get(kept+"/revert").want(200, "operator or a token", `!value="revert"`)
	operator.get(kept).want(200, "Revert…")
	p.decided(operator.get(kept+"/revert").submit("revert")).want(200, "Revert of example.com", "<del>")
	operator.get(kept).want(200, ">Undone<", "!Revert…")

	must(p.client.CreateWorkspace(ctx, client.NewWorkspace{Name: "Other", Plan: "standard"}))
	check(p.client.SetMembership(ctx, "admin@example.com", client.Membership{Workspace: "Other", Role: "admin"}))
	p.tokens["other"] = must(p.client.CreateToken(ctx, client.NewToken{Name: "other", User: "admin@example.com", Workspace: "Other"})).Secret
	other := p.signIn("other")
	other.get("/changes").want(200, "!example.com/history")
	other.get(kept).want(404)
	other.get(kept + "/revert").want(404)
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
	must(p.client.ImportZone(ctx, "example.com", strings.NewReader("www 300 A 192.0.2.2"), client.ImportOptions{Replace: true}))
	p.signIn("viewer").get(example+"/dns").want(200, ">Needs review<", "can interrupt traffic", "!An operator reviews")
}
