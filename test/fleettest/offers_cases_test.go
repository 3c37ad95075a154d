package fleettest_test

import (
	"net/http"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

var offerCases = []struct {
	name  string
	offer remedy.Advice // or the command of a declared fix
	run   func(*office)
}{
	{"sync removes a record beside a zone without a file", remedy.AcceptAll, func(o *office) {
		const message = `it's "$HOME"; *`
		o.export("  v:", "  renamed:")
		o.annDraftsInZone()
		o.follow(o.refusal("sync --publish", o.dir, "-m", message))
		o.answers("v.example.com", dns.TypeTXT)
		wantText(o.t, o.lastChange().Message, message)
	}},
	{"undo without an ID", remedy.UndoThis, func(o *office) {
		o.succeeds("record set example.com v TXT mistake --now")
		o.annDraftsInZone()
		command := o.offered(o.refusal("undo"))
		o.succeeds("record add example.com later TXT 1 --now")
		o.shell(exitGood, command)
		o.answers("v.example.com", dns.TypeTXT, "1")
		o.answers("later.example.com", dns.TypeTXT, "1")
	}},
	{"sync saves only the removal that was shown", remedy.AcceptOne, func(o *office) {
		o.export("  v:", "  renamed:")
		command := o.offered(o.refusal("sync", o.dir))
		o.succeeds("record add example.com later TXT 1")
		o.shell(exitError, command)
		o.succeeds("discard example.com later TXT")
		o.shell(exitGood, command)
		o.matches("record list example.com", "renamed", `!\bv\b`)
	}},
	{"apply blocks visitors", remedy.AcceptOne, func(o *office) {
		o.block(`http.host == "wiki.example.com"`)
		o.follow(o.refusal(applyWiki))
		o.strangerGets(wikiURL, http.StatusForbidden)
	}},
	{"a colleague saves after the refusal", remedy.AcceptPlan, func(o *office) {
		o.block(`http.host == "wiki.example.com"`)
		command := o.lineAfter(remedy.AcceptOne.Run(), o.refusal(applyWiki))
		o.ann.succeeds("record add example.com late TXT unseen")
		refusal := o.shell(exitError, command)
		wantText(o.t, refusal, "unseen", "ann@example.com")
		o.answers("late.example.com", dns.TypeTXT)
		o.follow(refusal)
		o.strangerGets(wikiURL, http.StatusForbidden)
		o.shell(exitGood, command) // nothing is left to publish
	}},
	{"a colleague publishes after the refusal", remedy.AcceptOne, func(o *office) {
		o.succeeds("site rm wiki.example.com")
		refusal := o.refusal(applyWiki)
		o.succeeds("workspace admin-publish Acme on")
		o.ann.succeeds("record add example.com late TXT hers --publish --wait")
		o.follow(refusal)
		o.matches("plan -v", "!wiki")
	}},
	{"plain apply blocks visitors", remedy.AcceptMarked, func(o *office) {
		o.block(`http.host == "wiki.example.com"`)
		o.follow(o.refusal("apply --zone example.com"))
		o.strangerGets(wikiURL, http.StatusForbidden)
	}},
	{"plain apply removes an unused name", remedy.CheckFirst, func(o *office) {
		o.succeeds("record add example.com unused A 192.0.2.1 --publish --wait")
		o.succeeds("record rm example.com unused A")
		o.follow(o.refusal("apply --zone example.com"))
		o.answers("unused.example.com", dns.TypeA)
	}},
	{"undo waits for a rollback", remedy.EndRollback, func(o *office) {
		o.succeeds("record add example.com first TXT mistake --publish --wait")
		mistake := o.lastChange().ID
		o.succeeds("record set example.com v TXT 2 --publish --wait")
		o.Disconnect("edge-1")
		o.succeeds("rollback --coordinated --accept-disruption")
		const exitStillOpen = 5
		_, progress := o.gdn(exitStillOpen, "undo", mistake, "--timeout", "2s")
		o.follow(progress)
		o.Reconnect("edge-1")
		elapse(2 * time.Minute)
		o.answers("v.example.com", dns.TypeTXT, "1")
		o.answers("first.example.com", dns.TypeTXT)
	}},
	{"record repeats a harmful edit", remedy.AcceptAll, func(o *office) {
		const removal = "record rm example.com v TXT --publish --wait"
		o.takes(remedy.AcceptOne, o.refusal(removal))
		o.succeeds("undo LAST")
		o.answers("v.example.com", dns.TypeTXT, "1")
		o.annDraftsInZone()
		o.follow(o.refusal(removal))
		o.answers("v.example.com", dns.TypeTXT)
	}},
	{"site is refused", remedy.DropRefused, func(o *office) {
		o.annDraftsInZone()
		o.succeeds("site rm wiki.example.com")
		o.follow(o.refusal(applyWiki))
		o.matches("plan -v", "!wiki")
	}},
	{"trial reverts", remedy.DropRefused, func(o *office) {
		o.succeeds("settings set example.com no_compare=on")
		o.succeeds(applyWiki)
		o.succeeds(setWiki + "--origin " + rig.Refused)
		_, hints := o.gdn(exitReverted, strings.Fields(applyWiki)...)
		o.annDraftsInZone()
		o.follow(hints)
		o.matches("plan -v", "!wiki")
	}},
	{"the harm in a trial is intended", remedy.AcceptOne, func(o *office) {
		o.succeeds("settings set example.com no_compare=on")
		o.succeeds(applyWiki)
		empty := o.Serve(":0", http.NotFound)
		o.succeeds(setWiki + "--origin " + empty)
		_, hints := o.gdn(exitReverted, strings.Fields(applyWiki)...)
		o.follow(hints)
		o.strangerGets(wikiURL, http.StatusNotFound)
	}},
	{"move to an origin that has not started", remedy.AfterRepair, func(o *office) {
		const address = "127.0.0.1:8099"
		o.succeeds(setWiki + "--origin " + address)
		refusal := o.refusal(applyWiki)
		if strings.Contains(refusal, "--accept") {
			o.t.Errorf("consent cannot help, but is offered:\n%s", refusal)
		}
		o.Serve(address, func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("moved")) })
		elapse(5 * time.Second)
		o.follow(refusal)
		o.wikiServes("moved")
	}},
	{"only one of two origins is down", remedy.AcceptOne, func(o *office) {
		o.follow(o.refusal(setWiki + "--now --origin " + rig.Refused + " --origin " + o.Origin("moved")))
		o.wikiServes("moved")
	}},
	{"status has a refused rule", "gdn discard {zone} {parts}", func(o *office) {
		o.annDraftsInZone()
		o.block("true")
		o.refusal(applyWiki)
		o.follow(o.succeeds("status"))
		o.matches("plan -v", "!custom")
	}},
	{"status has a rolled back record", "gdn discard {zone} {parts}", func(o *office) {
		o.succeeds("record set example.com v TXT mistake --publish --wait")
		o.succeeds("rollback --zone example.com --safe")
		o.annDraftsInZone()
		o.follow(o.succeeds("status"))
		o.matches("plan -v", "!mistake")
	}},
	{"status has failures after a change", "gdn undo {name}", func(o *office) {
		o.crowd(1, "POST", wikiURL+"save")
		o.succeeds(setWiki + "--origin " + o.uploadLimit())
		o.succeeds("apply --zone example.com --accept-disruption --wait")
		o.annDraftsInZone()
		for range 5 {
			o.crowd(1, "POST", wikiURL+"save")
		}
		o.wantFailure()
		o.follow(o.succeeds("status"))
		o.wikiServes("wiki")
	}},
	{"record meets a typo", remedy.DropDraft, func(o *office) {
		o.annDraftsInZone()
		o.succeeds("record add example.com mail TXT typo")
		o.follow(o.refusal("record add example.com mail TXT right --publish --wait"))
		o.answers("mail.example.com", dns.TypeTXT, "right")
	}},
	{"record meets the edit of a colleague", remedy.DropTheirs, func(o *office) {
		o.annDraftsInZone()
		o.ann.succeeds("record set example.com v TXT hers")
		refusal := o.refusal("record set example.com v TXT mine --publish --wait")
		wantText(o.t, refusal, "ann@example.com loses")
		o.follow(refusal)
		o.answers("v.example.com", dns.TypeTXT, "mine")
	}},
	{"discard gets a host", remedy.DropDraft, func(o *office) {
		o.annDraftsInZone()
		o.succeeds(setWiki + "--cache")
		o.follow(o.refusal("discard wiki.example.com"))
		o.matches("plan -v", "!wiki")
	}},
	{"directory lacks a grant", remedy.GrantPath, func(o *office) {
		o.succeeds("workspace create Shop")
		o.gdn(exitGood, "site", "add", "docs.example.com", "--no-tls", "--files", "/srv/my docs")
		o.follow(o.refusal(applyWiki))
		o.matches("origin-grant list", "/srv/my docs +Acme")
	}},
	{"sync meets a saved deletion", remedy.DropDraft, func(o *office) {
		o.export()
		o.succeeds("zone delete example.com")
		o.follow(o.refusal("sync --publish", o.dir))
		o.matches("site list", "wiki.example.com")
	}},
	{"move fails a check", remedy.DropCheck, func(o *office) {
		o.succeeds("check add example.com home " + wikiURL + " 200 wiki --now")
		o.succeeds(setWiki + "--origin " + o.Origin("moved"))
		refusal := o.refusal(applyWiki)
		if strings.Contains(refusal, "--accept") {
			o.t.Errorf("consent cannot help, but is offered:\n%s", refusal)
		}
		o.annDraftsInZone()
		o.follow(refusal)
		o.matches("plan -v", "check home")
	}},
	{"another zone waits behind a rollback", remedy.ApplyOthers, func(o *office) {
		o.succeeds("record set example.com v TXT mistake --publish --wait")
		o.succeeds("rollback --zone example.com --safe")
		o.succeeds("zone create third.example")
		o.succeeds("record add third.example @ TXT third")
		o.follow(o.refusal(applyWiki + " --zone third.example"))
		o.answers("third.example", dns.TypeTXT, "third")
		o.answers("v.example.com", dns.TypeTXT, "1")
	}},
	{"request leaves out the protection of its site", remedy.ApplyWhole, func(o *office) {
		o.block("true")
		o.ann.succeeds("site add admin.example.com --no-tls --origin " + o.Origin("private"))
		o.ann.succeeds("review request example.com")
		requests, err := o.API.Reviews(o.t.Context(), client.PageOptions{})
		o.Must(requests, err)
		refusal := o.refusal(applyWiki + " --expect " + requests.Items[0].PlanHash)
		if n := strings.Count(refusal, "would serve pages without"); n != 1 {
			o.t.Errorf("the reason is printed %d times:\n%s", n, refusal)
		}
		// The harm of the omitted rule has not been shown, so the offer does not accept it.
		o.shell(exitGood, o.lineAfter("intended, run: ", o.shell(exitError, o.offered(refusal))))
		o.strangerGets("http://admin.example.com/", http.StatusForbidden)
	}},
	{"tenant shares an origin", remedy.ApplyShared, func(o *office) {
		// The tenant has no plan, so the operator gets to read it first.
		command := o.offered(o.tenantOnSameOrigin().refusal("apply --zone shop.example"))
		o.takes(remedy.AcceptPlan, o.shell(exitError, command))
		o.strangerGets("http://www.shop.example/", http.StatusOK)
		o.wikiServes("wiki")
	}},
	{"grant cuts others off", remedy.ShareGrant, func(o *office) {
		tenant := o.tenantOnSameOrigin()
		o.follow(o.refusal("origin-grant add 127.0.0.1 Shop"))
		tenant.succeeds("apply")
		o.strangerGets("http://www.shop.example/", http.StatusOK)
		o.wikiServes("wiki")
	}},
	{"sync waits for a change", remedy.AwaitChange, func(o *office) {
		refusal := o.syncBehindQueue()
		o.Must(o.API.SetFreeze(o.t.Context(), client.Freeze{}))
		o.follow(refusal)
		o.answers("v.example.com", dns.TypeTXT, "queued")
	}},
	{"sync cancels a change", remedy.CancelChange, func(o *office) {
		o.follow(o.syncBehindQueue())
		o.gdn(exitGood, "sync", "--publish", o.dir)
		wantText(o.t, o.lastChange().State, client.ChangeCancelled)
	}},
	{"undo reverts the rest", remedy.AcceptOne, func(o *office) {
		id := o.moveWithRecord("")
		o.annDraftsInZone()
		refusal := o.refusal("undo", id)
		wantText(o.t, refusal, "undone except for record v.example.com TXT")
		o.follow(refusal)
		o.wikiServes("wiki")
		o.answers("v.example.com", dns.TypeTXT, "3")
		o.matches("plan -v", "!wiki")
	}},
	{"undo removes only the first site of a zone", remedy.AcceptOne, func(o *office) {
		o.succeeds("site add a.third.example --no-tls --now --origin " + o.Origin("a"))
		first := o.lastChange().ID
		o.succeeds("site add b.third.example --no-tls --now --origin " + o.Origin("b"))
		o.follow(o.refusal("undo", first))
		o.matches("site list", "!a.third.example")
		o.strangerGets("http://b.third.example/", http.StatusOK)
	}},
	{"undo takes the later change too", remedy.UndoLater, func(o *office) {
		o.follow(o.refusal("undo", o.moveWithRecord("")))
		o.wikiServes("wiki")
		o.answers("v.example.com", dns.TypeTXT, "1")
	}},
	{"editor applies under review", remedy.RequestReview, func(o *office) {
		o.requireReview()
		eve := o.colleague("eve", "editor")
		saved := eve.succeeds(setWiki + "--cache")
		eve.shell(exitGood, o.offered(eve.refusal(applyWiki)))
		eve.shell(exitGood, o.offered(saved))
		o.matches("status", "eve@example.com.* asks to publish")
	}},
	{"reviewer approves", remedy.ApproveReview, func(o *office) {
		o.requireReview()
		o.annDraftsInZone()
		eve := o.colleague("eve", "editor")
		eve.succeeds("record set example.com v TXT reviewed")
		eve.succeeds("review request example.com")
		o.ann.shell(exitGood, o.offered(o.ann.succeeds("status")))
		o.answers("v.example.com", dns.TypeTXT, "reviewed")
	}},
	{"two admins edit one object", remedy.SeparateEdits, func(o *office) {
		o.requireReview()
		o.annDraftsInZone()
		bob := o.colleague("bob", "admin")
		o.ann.succeeds("record add example.com v TXT of-ann")
		bob.succeeds("record add example.com v TXT of-bob")
		refusal := bob.refusal(applyWiki)
		wantText(o.t, refusal, "only a third person")
		wantNoOffer(o.t, refusal, remedy.RequestReview)
		question := bob.shell(exitError, o.offered(refusal))
		wantText(o.t, question, "ann@example.com loses the saved edit of record v.example.com TXT")
		bob.takes(remedy.AcceptOne, question)
		bob.succeeds("record add example.com v TXT of-bob")
		o.ann.takes(remedy.ApproveReview, bob.succeeds("review request example.com"))
		o.answers("v.example.com", dns.TypeTXT, "1", "of-bob")
	}},
	{"discard parts an origin from its password", remedy.DropWithSites, func(o *office) {
		o.annDraftsInZone()
		o.succeeds(setWiki + "--origin " + o.Origin("private") + passwordFlag(o.t))
		o.follow(o.refusal("discard example.com", "load balancer wiki.example.com"))
		o.matches("plan -v", "!wiki")
	}},
	{"record lacks its zone", remedy.CreateZone, func(o *office) {
		o.follow(o.refusal("record add third.example * TXT", "two words"))
		o.matches("record list third.example", `\*.*two words`)
	}},
	{"record meets a saved deletion", remedy.DropDraft, func(o *office) {
		o.succeeds("zone delete example.com")
		refusal := o.refusal("record add example.com z A 192.0.2.1")
		wantText(o.t, refusal, "has a saved deletion")
		o.follow(refusal)
		o.matches("record list example.com", "wiki", `192\.0\.2\.1`)
	}},
	{"site exists", remedy.ReplaceSite, func(o *office) {
		o.follow(o.refusal("site add wiki.example.com --now --origin " + o.Origin("moved")))
		o.matches("tls list example.com", "!wiki")
		o.wikiServes("moved")
	}},
}
