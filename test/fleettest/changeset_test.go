package fleettest_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestChangeSetLeavesDraftsPending(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f := startFleet(t, 1, database)
		p, ctx := f.pipelines(1)[0], t.Context()
		f.Must(p.admin.AddRecord(ctx, p.zone, client.RecordEdit{Name: "draft", Type: "TXT", Content: "unfinished"}))
		_, _, err := p.admin.PutLoadBalancer(ctx, p.zone, "www", zone.LoadBalancer{Pools: []string{"missing"}}, client.WriteOptions{})
		f.Must(nil, err)

		c := p.publish(changeSet(op("add", "_acme-challenge", "TXT", "one"), op("set", `a\.b`, "TXT", "odd")))
		if c.Serving != 1 || c.Nodes != 1 || c.Author != "ci@t0.example" {
			t.Errorf("got %+v", c)
		}
		f.answers("_acme-challenge.t0.example", dns.TypeTXT, "one")
		f.answers("draft.t0.example", dns.TypeTXT)
		saved, _, err := p.RecordSet(ctx, p.zone, "_acme-challenge", "TXT")
		if f.Must(saved, err); len(saved.Contents) != 1 {
			t.Errorf("saved: %+v", saved)
		}
		if e := p.refuses(changeSet(op("add", "draft", "TXT", "mine")), "draft_conflict"); !strings.Contains(e.Detail, "draft.t0.example TXT") {
			t.Errorf("the error does not name the item: %v", e)
		}
		p.refuses(changeSet(op("add", "ok", "TXT", "x"), op("set", "www", "CNAME", "example.com.")), "problems")
		f.answers("www.t0.example", dns.TypeA, "192.0.2.1")
		p.refuses(changeSet(op("delete", "www", "A")), "consent_required")
		p.refuses(changeSet(op("set", "www", "A", "no address")), "problems")
		f.answers("ok.t0.example", dns.TypeTXT)

		// The same value as the draft loses nothing.
		p.publish(changeSet(op("set", "draft", "TXT", "unfinished")))
		if again := p.publish(changeSet(op("set", "draft", "TXT", "unfinished"))); again.Reason.Code != "no_changes" {
			t.Errorf("a repeated operation: %+v", again)
		}
	})
}

func TestChangeSetEditsObjects(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f := startFleet(t, 1, database)
		p, ctx := f.pipelines(1)[0], t.Context()
		rules := func(path string) client.Operation {
			return client.Operation{Op: "set", Kind: "ruleset", Name: "custom", Value: fmt.Appendf(nil,
				`[{"description":"keeps %[1]s private","expression":"http.path == \"%[1]s\"","action":"block"}]`, path)}
		}
		site := op("set", "www", "A", "192.0.2.1")
		site.Proxied = new(true)
		pool := client.Operation{Op: "set", Kind: "pool", Name: "default", Value: fmt.Appendf(nil, `{"origins":[{"name":"a","address":%q}]}`, f.Origin("page"))}
		p.publish(disruptive(site, pool, rules("/admin"), client.Operation{Op: "set", Kind: "settings", Value: []byte(`{}`)}))
		second := p.publish(disruptive(rules("/other")))
		p.publish(changeSet(op("add", "later", "TXT", "text")))
		p.wantPending(false)

		res, err := p.RevertChange(ctx, second.ID, client.RevertRequest{AcceptDisruption: true})
		f.Must(res, err)
		p.await(res.Change, client.ChangeServed)
		p.wantPending(false)
		for path, want := range map[string]int{"/admin": 403, "/other": 200} {
			if resp, _, err := f.Nodes[0].Request("http://www.t0.example" + path); err != nil || resp.StatusCode != want {
				t.Errorf("%s: %v, %v, want %d", path, resp, err, want)
			}
		}
		// A discard restores the descriptions from the live version.
		p.publish(changeSet(op("add", "last", "TXT", "text")))
		f.Must(nil, p.admin.DeleteRuleset(ctx, p.zone, "custom", client.WriteOptions{}))
		f.Must(p.admin.Discard(ctx, p.zone, client.DiscardRequest{}))
		if saved, _, err := p.Ruleset(ctx, p.zone, "custom"); err != nil || saved.Rules[0].Description != "keeps /admin private" {
			t.Errorf("saved rules: %+v, %v", saved, err)
		}
	})
}

func TestChangeSetOptions(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		p, ctx := f.pipelines(1)[0], t.Context()
		dry := changeSet(op("set", "WWW", "a", "192.0.2.2"))
		dry.DryRun = true
		res, err := p.ChangeZone(ctx, p.zone, dry)
		if f.Must(res, err); res.Change != nil || !res.Plan.Disruptive || res.Operations[0].Name != "www.t0.example" {
			t.Errorf("dry run: %+v", res)
		}
		p.wantPending(false)

		conditional := disruptive(op("add", "new", "TXT", "text"), op("set", "www", "A", "192.0.2.2"))
		conditional.Operations[1].If = &client.Precondition{Contents: []string{"192.0.2.9"}}
		p.refuses(conditional, "precondition_failed")
		conditional.Publish = new(false)
		p.refuses(conditional, "precondition_failed")
		conditional.Operations[1].If.Contents[0] = "192.0.2.1"
		f.Must(p.admin.ChangeZone(ctx, p.zone, conditional))
		p.wantPending(true)
		f.answers("new.t0.example", dns.TypeTXT)

		// A retry returns the first change, and the key fits no other request.
		post := func(content string, publish bool) (status int, replayed string) {
			req, err := http.NewRequest("POST", f.URL+"/v1/zones/example.com/changes",
				strings.NewReader(fmt.Sprintf(`{"publish":%t,"operations":[{"op":"add","name":"k","type":"TXT","contents":[%q]}]}`, publish, content)))
			f.Must(req, err)
			req.Header = http.Header{"Authorization": {"Bearer " + f.Token}, "Content-Type": {"application/json"}, "Idempotency-Key": {fmt.Sprint(publish)}}
			resp, err := f.HTTP.Do(req)
			f.Must(resp, err)
			defer resp.Body.Close()
			return resp.StatusCode, resp.Header.Get("Idempotent-Replayed")
		}
		for _, c := range []struct {
			content, replayed string
			status            int
		}{{"a", "", 200}, {"a", "true", 200}, {"b", "", 422}} {
			for _, publish := range []bool{true, false} {
				if status, replayed := post(fmt.Sprint(c.content, publish), publish); status != c.status || replayed != c.replayed {
					t.Errorf("%+v, publish %t: got %d, replayed %q", c, publish, status, replayed)
				}
			}
		}
	})
}

func TestConcurrentChangesAllTakeEffect(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f := startFleet(t, 1, database)
		pipelines, ctx := f.pipelines(4), t.Context()
		shared := pipelines[0]
		f.answers("www.t0.example", dns.TypeA, "192.0.2.1") // the name is in use
		var values []string
		var wg sync.WaitGroup
		for i := range 12 {
			values = append(values, fmt.Sprint(i))
			wg.Go(func() { shared.send(changeSet(op("add", "_acme-challenge", "TXT", fmt.Sprint(i)))) })
		}
		// Its neighbours' consent must not cover this one.
		wg.Go(func() { shared.send(disruptive(op("add", "x", "TXT", "x"))) })
		wg.Go(func() {
			// On a busy machine the change is still queued. The answers below show that it never went live.
			result, err := shared.ChangeZone(ctx, shared.zone, changeSet(op("delete", "www", "A")))
			if err == nil && result.Change.State != client.ChangeQueued {
				t.Error("a disruptive change was published without consent")
			}
		})
		for _, p := range pipelines[1:] {
			wg.Go(func() {
				for i := range 4 {
					_, err := p.AddRecord(ctx, p.zone, client.RecordEdit{Name: "n", Type: "TXT", Content: fmt.Sprint(i)})
					var plan *client.Plan
					if err == nil {
						plan, err = p.Plan(ctx, client.PlanOptions{})
					}
					if err == nil {
						_, err = p.Apply(ctx, client.ApplyRequest{ExpectedContentHash: plan.PlanHash, Message: p.zone})
					}
					if err != nil {
						t.Errorf("apply %d of %s: %v", i, p.zone, err)
					}
				}
			})
		}
		wg.Go(func() {
			if _, err := f.API.Apply(ctx, client.ApplyRequest{Reseal: true, LiveOnly: true}); err != nil {
				t.Errorf("apply of the whole platform: %v", err)
			}
		})
		wg.Wait()
		f.answers("_acme-challenge.t0.example", dns.TypeTXT, values...)
		f.answers("www.t0.example", dns.TypeA, "192.0.2.1")
		for _, p := range pipelines[1:] {
			f.answers("n."+p.zone, dns.TypeTXT, "0", "1", "2", "3")
			f.Must(f.API.UpdateUser(ctx, "ci@"+p.zone, client.UserPatch{Operator: new(true)})) // only operators see authors
			operator, _ := p.token(nil)
			versions, err := operator.ZoneHistory(ctx, p.zone, true, client.PageOptions{Limit: 4})
			f.Must(versions, err)
			for _, v := range versions.Items {
				if v.CreatedBy != "ci@"+p.zone || v.Message != p.zone {
					t.Errorf("history of %s: %+v", p.zone, v)
				}
			}
		}
		shared.wantPending(false)
		history, err := f.API.History(ctx, client.PageOptions{})
		if f.Must(history, err); history.Items[0].Version != uint64(len(history.Items)) {
			t.Errorf("%d versions used the numbers up to %d", len(history.Items), history.Items[0].Version)
		}
	})
}

func TestRevertKeepsLaterChanges(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f := startFleet(t, 1, database)
		p, ctx := f.pipelines(1)[0], t.Context()
		first := p.send(changeSet(op("add", "k", "TXT", "first")))
		moved := p.send(disruptive(op("set", "www", "A", "192.0.2.2")))
		p.send(disruptive(op("add", "k", "TXT", "second"), op("set", "www", "A", "192.0.2.3")))
		f.Must(p.RevertChange(ctx, first.ID, client.RevertRequest{}))
		f.answers("k.t0.example", dns.TypeTXT, "second")
		p.wantPending(false)
		if c, err := p.Change(ctx, first.ID); err != nil || !c.Undone || c.State == client.ChangeServed || len(c.Edits) != 1 {
			t.Errorf("the reverted change: %+v, %v", c, err)
		}
		_, err := p.RevertChange(ctx, first.ID, client.RevertRequest{})
		wantCode(t, err, "change_state")
		_, err = p.RevertChange(ctx, moved.ID, client.RevertRequest{AcceptDisruption: true})
		wantCode(t, err, "conflict")
		f.answers("www.t0.example", dns.TypeA, "192.0.2.3")
	})
}

func TestRolledBackEditNeedsItsOwnConsent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		p, ctx := f.pipelines(1)[0], t.Context()
		bad := disruptive(op("set", "www", "A", "192.0.2.66"))
		c := p.publish(bad)

		_, err := f.API.Rollback(ctx, client.RollbackRequest{Emergency: true})
		if e := wantCode(t, err, "target_required"); !strings.Contains(e.Error(), c.ID) {
			t.Errorf("a rollback without a target: %v", e)
		}
		f.Must(f.API.Rollback(ctx, client.RollbackRequest{Emergency: true, Scope: &client.Scope{Zones: []string{p.zone}}}))
		if c, err := p.Change(ctx, c.ID); err != nil || !c.Undone || c.Serving != 0 {
			t.Errorf("the rolled-back change: %+v, %v", c, err)
		}
		p.publish(disruptive(op("add", "_acme-challenge", "TXT", "text")))
		p.refuses(bad, "rolled_back")
		_, err = p.Apply(ctx, client.ApplyRequest{AcceptDisruption: true})
		wantCode(t, err, "rolled_back")
		bad.AcceptRolledBack = true
		p.refuses(bad, "out_of_scope")
		f.answers("www.t0.example", dns.TypeA, "192.0.2.1")

		p.Client, _ = p.token(&client.TokenScope{Actions: []string{"edit", "republish"}})
		p.publish(bad)
		f.answers("www.t0.example", dns.TypeA, "192.0.2.66")
	})
}

func TestQueueGivesNobodyNewRights(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f := startFleet(t, 1, database)
		pipelines, ctx := f.pipelines(2), t.Context()
		p, other := pipelines[0], pipelines[1]
		add := changeSet(op("add", "_acme-challenge", "TXT", "text"))
		_, err := p.admin.ChangeZone(ctx, p.zone, add)
		wantCode(t, err, "forbidden")
		_, err = other.ChangeZone(ctx, p.zone, add)
		wantCode(t, err, "not_found")
		for _, action := range []string{"edit", "publish"} {
			half, _ := p.token(&client.TokenScope{Actions: []string{action}})
			_, err = half.ChangeZone(ctx, p.zone, add)
			wantCode(t, err, "out_of_scope")
		}

		c := p.send(changeSet(op("add", "secret", "TXT", "text")))
		acme, _ := p.token(&client.TokenScope{Actions: []string{"edit", "publish"}, RecordNames: []string{"_acme-challenge.*"}})
		f.Must(acme.ChangeZone(ctx, p.zone, add))
		for _, outside := range []client.Operation{op("delete", "www", "A"), {Op: "delete", Kind: "pool", Name: "default"}} {
			_, err = acme.ChangeZone(ctx, p.zone, disruptive(outside))
			wantCode(t, err, "out_of_scope")
		}
		_, err = acme.RevertChange(ctx, c.ID, client.RevertRequest{})
		wantCode(t, err, "out_of_scope")

		for _, stranger := range []*client.Client{other.Client, other.admin} {
			_, err = stranger.Change(ctx, c.ID)
			wantCode(t, err, "not_found")
			_, err = stranger.CancelChange(ctx, c.ID)
			wantCode(t, err, "not_found")
			_, err = stranger.RevertChange(ctx, c.ID, client.RevertRequest{})
			if list, listErr := stranger.Changes(ctx, client.ChangeOptions{}); err == nil || listErr != nil || len(list.Items) > 0 {
				t.Errorf("a stranger reverts with %v, and lists %+v, %v", err, list, listErr)
			}
		}
		if list, err := p.admin.Changes(ctx, client.ChangeOptions{Zone: p.zone}); err != nil || len(list.Items) != 2 {
			t.Errorf("the workspace's changes: %+v, %v", list, err)
		}

		// A revoked token's waiting change is not published.
		f.Must(f.API.SetFreeze(ctx, client.Freeze{Frozen: true}))
		c = p.send(changeSet(op("add", "late", "TXT", "text")))
		f.Must(nil, f.API.RevokeToken(ctx, p.tokenID))
		f.Must(f.API.SetFreeze(ctx, client.Freeze{}))
		if p.Client = p.admin; p.await(c, client.ChangeFailed).Reason.Code != "revoked" {
			t.Error("the change failed for another reason")
		}
	})
}

func TestChangeIsServedOnlyWhenNodesServeIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		p := f.pipelines(1)[0]
		f.Nodes[1].Crash()
		c := p.send(changeSet(op("add", "k", "TXT", "text")))
		elapse(soak)
		c, err := p.Change(t.Context(), c.ID)
		if f.Must(c, err); c.State != client.ChangePublished || c.Serving != 1 || c.Nodes != 2 {
			t.Errorf("just after a crash: %+v", c)
		}
		f.Nodes[1].Start()
		p.await(c, client.ChangeServed)
	})
}

func TestPipelineCannotRepeatWhatAnOperatorReverted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		p, add := f.pipelines(1)[0], disruptive(op("add", "k", "TXT", "text"))
		f.Must(p.RevertChange(t.Context(), p.send(add).ID, client.RevertRequest{}))
		f.Must(f.API.RevertChange(t.Context(), p.send(add).ID, client.RevertRequest{Message: "incident elsewhere"}))
		p.refuses(add, "rolled_back")
		p.wantPending(false)
		entries, err := p.admin.Audit(t.Context(), client.AuditOptions{})
		f.Must(entries, err)
		changes, err := p.admin.Changes(t.Context(), client.ChangeOptions{})
		if f.Must(changes, err); strings.Contains(fmt.Sprintf("%s %v", entries.Items[0].Detail, changes), "incident") {
			t.Errorf("the tenant sees the operator's message: %s %v", entries.Items[0].Detail, changes)
		}

		f.useTrials()
		other := disruptive(op("add", "other", "TXT", "text"))
		c := p.send(other)
		f.AwaitGeneration(c.Generation, f.Nodes...)
		f.Must(f.API.Rollback(t.Context(), client.RollbackRequest{Emergency: true, Scope: &client.Scope{Zones: []string{p.zone}}}))
		p.await(c, client.ChangeReverted)
		p.refuses(other, "rolled_back")
	})
}
