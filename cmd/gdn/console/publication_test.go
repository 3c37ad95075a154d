package console_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/password"
)

const (
	wwwSite  = example + "/sites/edit?host=www.example.com"
	wwwPage  = example + "/sites/view?host=www.example.com"
	wwwPause = example + "/sites/pause?host=www.example.com"
	newRule  = example + "/rules/edit?phase=custom"
	isLive   = "Live on 1 of 1 node."
)

var withPassword = []string{"auth.mode", "password", "auth.user", "guest", "auth.password", "s3cret"}

func publishAutomatically(t *testing.T, c *client.Client) {
	_, _, err := c.PutClusterSettings(t.Context(), client.ClusterSettingsEdit{PolicyEdit: client.PolicyEdit{AutoPublish: new("safe")}}, client.WriteOptions{})
	check(err)
}

// publish is like submit with the button Publish.
func (p *page) publish(id string, pairs ...string) *page {
	return p.submit(id, append([]string{"publish", "edit"}, pairs...)...)
}

// withLiveSite is like withSite, and makes the host a site.
func withLiveSite(t *testing.T, test func(*testing.T, *site)) {
	withSite(t, func(t *testing.T, s *site) {
		c := client.SiteConfig{Origins: []string{s.Origin("page")}, TLS: "none"}
		must(s.API.PutSite(t.Context(), "www.example.com", c, client.SiteWriteOptions{Replace: true}))
		s.Publish()
		s.crowd(5, "GET", "/")
		test(t, s)
	})
}

func (s *site) wantStatus(path string, want int) {
	s.visitor.t.Helper()
	if got := s.crowd(1, "GET", path); got != want {
		s.visitor.t.Fatalf("%s returns %d, want %d", path, got, want)
	}
}

func (s *site) wantDrafts(want int) {
	t := s.visitor.t
	t.Helper()
	if got := must(s.API.PendingChanges(t.Context(), rig.Zone)).Objects; len(got) != want {
		t.Fatalf("want %d drafts, got %+v", want, got)
	}
}

func TestPrivateDraftIsNeverPublishedOpen(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		publishAutomatically(t, s.API)
		incomplete := s.get("/new/site").submit("site", "host", "hr.example.com", "origins", s.Origin("private"), "no_tls", "on", "auth.mode", "password")
		incomplete.want(200, "Enter a user name and a password")
		s.wantDrafts(0)
		incomplete.submit("site", withPassword...).stored()
		var status int
		for range 120 {
			req := must(http.NewRequest("GET", "http://"+s.Nodes[0].HTTPAddr(), nil))
			req.Host = "hr.example.com"
			resp := must(s.HTTP.Transport.RoundTrip(req))
			check(resp.Body.Close())
			if status = resp.StatusCode; status != 404 {
				break
			}
			time.Sleep(time.Second)
		}
		if status != 401 {
			t.Fatalf("a stranger gets status %d, want 401: %+v", status, must(s.API.ZoneStatus(t.Context(), rig.Zone)).Zones)
		}
	})
}

func TestLastChangeSkipsAFailedEditOfAnotherName(t *testing.T) {
	withLiveSite(t, func(t *testing.T, s *site) {
		edit := func(op, content string) error {
			ops := []client.Operation{{Op: op, Name: "shop", Type: "CNAME", Contents: []string{content}}}
			_, err := s.API.ChangeZone(t.Context(), rig.Zone, client.ChangeSet{Operations: ops})
			time.Sleep(time.Minute)
			return err
		}
		check(edit("add", "shops.example.net."))
		if edit("set", "www.example.com.") == nil {
			t.Fatal("shop now leads to nodes that have no site for it")
		}
		s.get(example+"/history").want(200, "Failed", "shop: set")
		s.get(wwwPage).want(200, "Last change", "!shop: ")
	})
}

func TestConsentPublishesTheTypedPassword(t *testing.T) {
	withLiveSite(t, func(t *testing.T, s *site) {
		s.get(example+"/dns?edit=new").submit("record", "name", "later", "content", "192.0.2.9").want(303)
		asked := s.get(wwwSite).publish("site", withPassword...)
		asked.want(200, "5 recent visitors of www.example.com will need a password.", `value="guest"`, "!s3cret", "!$2a$", "!Harmful")
		asked.publish("site").want(200, "Is that intended?")
		asked.submit("site", "confirm", "edit", "auth.password.kept", "damaged").want(200, "This field is required")

		other := newVisitor(t, strings.TrimSuffix(s.base, "/console"), s.HTTP.Transport)
		other.get("/sign-in").submit("token", "token", s.Token).want(303)
		kept := asked.values("site").Get("auth.password.kept")
		other.get(wwwSite).publish("site", "auth.mode", "password", "auth.user", "guest", "auth.password.kept", kept).want(200, "This field is required")
		s.wantStatus("/", 200)

		s.outcome(asked.submit("site", "confirm", "edit")).want(200, isLive, "Access to www.example.com: Password.", "Undo…", "!s3cret", "!$2a$")
		s.wantStatus("/", 401)
		s.wantDrafts(1)
		live := must(s.API.LiveSite(t.Context(), "www.example.com", "")).Site
		if !password.Matches(live.Config.Auth.Users["guest"], "s3cret") {
			t.Error("another password is live")
		}
	})
}

func TestDeadOriginGetsARepairInsteadOfConsent(t *testing.T) {
	withLiveSite(t, func(t *testing.T, s *site) {
		refused := s.get(wwwSite).publish("site", "origins", "127.0.0.1:9")
		refused.want(200, "no working origin", "Edit the origin", "127.0.0.1:9</textarea>", `!name="confirm"`)
		s.wantDrafts(0)
		refused.submit("site").stored()
		review := s.get("/review").replayed().want(200, "Edit the origin", `data-values="direct coordinated trial" hidden`)
		accept := effectBox.FindStringSubmatch(review.body)[1]
		review.submit("publish", "accept", accept).want(200, "Correct the cause below first")
		s.wantLive(2)
	})
}

func TestRefusedDirectoryGetsARepairWithEveryMethod(t *testing.T) {
	withLiveSite(t, func(t *testing.T, s *site) {
		files := client.SiteConfig{Files: "/srv/absent", TLS: "none"}
		must(s.API.PutSite(t.Context(), "docs.example.com", files, client.SiteWriteOptions{}))
		for _, method := range []string{"safe", "direct", "coordinated", "trial"} {
			s.get("/review").replayed().submit("publish", "method", method).want(200, "Correct the cause below first", "!Accept each item")
		}
		s.wantLive(2)
	})
}

func TestFormThatIsSentTwicePublishesOnce(t *testing.T) {
	withLiveSite(t, func(t *testing.T, s *site) {
		before := len(must(s.API.Changes(t.Context(), client.ChangeOptions{})).Items)
		opened := s.get(wwwPause)
		var clicks sync.WaitGroup
		for range 2 {
			clicks.Go(func() { opened.publish("pause") })
		}
		clicks.Wait()
		time.Sleep(10 * time.Second)
		synctest.Wait()
		opened.publish("pause").want(200, "Nothing was overwritten")
		s.wantStatus("/", 503)
		if after := len(must(s.API.Changes(t.Context(), client.ChangeOptions{})).Items); after != before+1 {
			t.Errorf("got %d new changes", after-before)
		}
		s.get("/sites").want(200, ">Paused<", "Resume…")
		s.outcome(s.get(wwwPause).want(200, "Resume now").publish("pause")).want(200, isLive)
		s.wantStatus("/", 200)
	})
}

func TestStaleFormsPublishNothing(t *testing.T) {
	withLiveSite(t, func(t *testing.T, s *site) {
		s.Edit("www A 127.0.0.1 ; proxied", "api A 192.0.2.7")
		s.Publish()
		record := must(s.API.Records(t.Context(), rig.Zone, client.RecordFilter{Name: "api"}, client.PageOptions{})).Items[0]
		for _, c := range []struct{ path, form, field, theirs, mine string }{
			{wwwSite, "site", "response_headers", "X-A: theirs", "X-A: mine"},
			{newRule, "rule", "expression", "http.path == '/theirs'", "false"},
			{example + "/dns?edit=" + record.ID, "record", "ttl", "600", "900"},
		} {
			stale := s.get(c.path)
			s.outcome(s.get(c.path).publish(c.form, c.field, c.theirs)).want(200, isLive)
			refused := stale.publish(c.form, c.field, c.mine).want(200, "Nothing was overwritten", c.mine)
			refused.publish(c.form).want(200, "Nothing was overwritten")
			stale.submit(c.form, "publish", "delete").want(200, "Nothing was overwritten")
		}
		s.get("/new/site").publish("site", "host", "www.example.com", "origins", "127.0.0.1:9").want(200, "already exists")
		s.wantLive(6)
		s.wantDrafts(0)
	})
}

func TestPublishedRecordsKeepTheRestOfTheirSet(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		add := func(pairs ...string) *page {
			return s.get(example+"/dns?edit=new").publish("record", append([]string{"type", "TXT", "name", "@"}, pairs...)...)
		}
		set := func() []client.Record {
			return must(s.API.Records(t.Context(), rig.Zone, client.RecordFilter{Type: "TXT"}, client.PageOptions{})).Items
		}
		s.outcome(add("content", "a b", "ttl", "900")).want(200, isLive, "Back to DNS")
		s.outcome(add("content", "c")).want(200, isLive)
		add("content", "c", "ttl", "60").want(200, "already exists")
		s.outcome(s.get(example+"/dns?edit="+set()[0].ID).publish("record", "content", "d")).want(200, isLive)
		s.outcome(s.get(example+"/dns?edit="+set()[0].ID).submit("record", "publish", "delete")).want(200, isLive)
		if got := set(); len(got) != 1 || got[0].Content != "d" || got[0].TTL != 900 {
			t.Errorf("got %+v", got)
		}
		s.wantDrafts(0)
	})
}

func TestPublishedRulesKeepDisabledOnes(t *testing.T) {
	withLiveSite(t, func(t *testing.T, s *site) {
		disabled := zone.Rule{Description: "For later", Expression: "true", Action: zone.ActionBlock, Enabled: new(false)}
		_, _, err := s.API.PutRuleset(t.Context(), rig.Zone, "custom", client.Ruleset{Rules: []zone.Rule{disabled}}, client.WriteOptions{})
		check(err)
		s.get("/sites").want(200, "Public", "!rules block")
		s.crowd(3, "GET", "/admin")
		asked := s.get(newRule).publish("rule", "expression", `http.path == "/admin"`, "action", "block")
		asked.want(200, "3 recent visitors of www.example.com will be blocked", "% of its requests")
		s.outcome(asked.submit("rule", "confirm", "edit")).want(200, isLive)
		s.wantStatus("/admin", 403)
		s.get(wwwPage).want(200, "Public; rules block some requests")

		s.outcome(s.get(newRule+"&n=2").publish("rule", "description", "Closed")).want(200, "changes nothing for visitors")
		asked = s.get(newRule+"&n=2").want(200, "Closed").submit("rule", "publish", "delete").want(200, "Yes, delete")
		s.outcome(asked.submit("rule", "confirm", "delete")).want(200, isLive)
		s.wantStatus("/admin", 200)
		s.get(example+"/rules").want(200, "For later", "!Closed")
		s.outcome(s.get(newRule+"&n=1").publish("rule", "description", "Never")).want(200, "changes nothing for visitors")
		s.outcome(s.get(newRule+"&n=1").want(200, "Never").submit("rule", "publish", "delete"))
		s.get(example+"/rules").want(200, "!Never")
	})
}

func TestDraftsAreMarkedAndNeverPublishedByAForm(t *testing.T) {
	withLiveSite(t, func(t *testing.T, s *site) {
		discard := func() { discardAll(t, s.API) }
		s.get(wwwSite).submit("site", withPassword...).stored()
		for _, path := range []string{"/sites", wwwPage} {
			s.get(path).want(200, "Draft: Password. Public until this is published.")
		}
		s.get(wwwSite).want(200, "This site has a draft", `!name="publish"`).publish("site").want(200, "only save this edit as a draft")
		discard()
		s.block("true")
		s.get(newRule).want(200, "This phase has a draft", `!name="publish"`)
		s.get(wwwSite).submit("delete")
		s.get("/sites").want(200, "is still live", "!No sites")
		discard()
		s.get(wwwPause).submit("pause").want(303)
		s.get("/sites").want(200, "A draft pauses it", "!>Paused<")
		s.get("/review").replayed().want(200, "Pauses a site", "will get status 503", "!No harm")
		s.wantLive(2)
		s.outcome(s.get(wwwPause).publish("pause")).want(200, isLive)
		s.wantDrafts(0)
	})
}

func TestRemovingAndDiscardingASiteLeavesOtherDrafts(t *testing.T) {
	withLiveSite(t, func(t *testing.T, s *site) {
		s.get(example+"/dns?edit=new").submit("record", "name", "later", "content", "192.0.2.9").want(303)
		for host, zoneName := range map[string]string{"new.example.com": "example.com", "www.first.example": "first.example"} {
			discard := "/zones/" + zoneName + "/history/restore?only=" + host
			added := s.get("/new/site").submit("site", "host", host, "origins", "127.0.0.1:9", "no_tls", "on", "https_only", "")
			added.follow().want(200, "Not live", discard)
			s.get(discard).submit("restore").want(303)
		}
		asked := s.get(wwwSite).submit("site", "publish", "delete").want(200, "Yes, delete")
		s.outcome(asked.submit("site", "confirm", "delete")).want(200, isLive, "Back to Sites")
		s.wantStatus("/", 404)
		s.get("/sites").want(200, "No sites")
		s.wantDrafts(1)
	})
}

func TestFormFollowsItsTrial(t *testing.T) {
	withLiveSite(t, func(t *testing.T, s *site) {
		orders := func() { s.crowd(8, "POST", "/orders") }
		orders()
		broken := s.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
			if r.Method == "POST" {
				w.WriteHeader(500)
			}
			_, _ = w.Write([]byte("page"))
		})
		sent := s.get(wwwSite).publish("site", "origins", broken)
		for i := 0; i < 60 && strings.Contains(sent.follow().body, "The nodes are checking"); i++ {
			time.Sleep(time.Second)
		}
		sent.follow().want(200, "on trial with live traffic, in stage 1 of 1", `hx-trigger="every `, "Undo…")
		result := s.outcome(sent, orders).want(200, "neither live nor saved", "Edit again")
		s.wantDrafts(0)
		again := strings.ReplaceAll(retryLink.FindStringSubmatch(result.body)[1], "&amp;", "&")
		asked := s.get(again).want(200, "make it again").publish("site", "origins", broken).want(200, "Publish anyway", "/orders")
		s.outcome(asked.submit("site", "confirm", "edit"), orders).want(200, isLive)
	})
}

func TestFormsOfferOnlyTheButtonsThatWork(t *testing.T) {
	p := newReviewedPlane(t)
	must(p.client.RequireReview(t.Context(), "Northwind", false))
	p.addApp(client.SiteConfig{})
	p.apply()
	pause := example + "/sites/pause?host=app.example.com"
	wantForms := func(role string, texts ...string) {
		v := p.signIn(role)
		for _, path := range []string{"/new/site", appSite, pause, newRule, example + "/dns?edit=new"} {
			v.get(path).want(200, "Save as draft").want(200, texts...)
		}
	}
	wantForms("operator", `name="publish"`)
	wantForms("admin", `name="publish"`)
	wantForms("editor", `!name="publish"`, "An admin reviews and publishes")
	p.signIn("viewer").get(appSite).want(200, `!name="publish"`, "!as draft")
	opened := p.signIn("admin").get(pause)

	must(p.client.RequireReview(t.Context(), "Northwind", true))
	for _, role := range []string{"operator", "admin", "editor"} {
		wantForms(role, `!name="publish"`, "A second person")
	}
	opened.publish("pause").want(200, "only save this edit as a draft")
	author := p.signIn("editor")
	author.get(pause).submit("pause").follow().want(200, "A draft pauses it", "Request a review…", "!>Paused<")
}
