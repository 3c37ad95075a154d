package console_test

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

func (p *plane) putBlock(name, description, expression string) {
	rules := []zone.Rule{
		{Description: "Switched off", Expression: "true", Action: zone.ActionBlock, Enabled: new(false)},
		{Description: description, Expression: expression, Action: zone.ActionBlock},
	}
	err := rig.PutCustomRules(p.t.Context(), p.client, name, rules)
	check(err)
}

func TestDiffsShowRulesWithDescriptions(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "www 300 A 192.0.2.1")
	p.putBlock("example.com", "Earlier", `http.path == "/old"`)
	p.apply()
	v := p.signIn("operator")
	p.putBlock("example.com", "Reworded", `http.path == "/old"`)
	v.get(example+"/pending").want(200, "No pending changes")
	p.putBlock("example.com", "<b>Later", `http.path == "/new"`)
	both := []string{"Earlier", "Later", "!<b>"}
	for _, path := range []string{"/review", example + "/pending"} {
		v.get(path).want(200, both...).want(200, "!Switched off")
	}
	p.apply()
	v.get(example+"/history/compare?from=1&to=2").want(200, both...)
	v.get(example+"/history/restore?version=1").want(200, both...).want(200, "old</mark>", "!custom: changed").submit("restore").want(303)
}

func TestWarningsOfChangedZonesComeFirst(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.org", "www 300 CNAME missing-old")
	p.apply()
	p.addZone("example.com", "www 300 CNAME missing-new")
	above, below, _ := strings.Cut(p.signIn("operator").get("/review").want(200).body, `<details class="card"`)
	_, folded, _ := strings.Cut(below, "about unchanged zones")
	if !strings.Contains(above, "missing-new") || strings.Contains(above, "missing-old") || !strings.Contains(folded, "missing-old") {
		t.Errorf("the warnings are misplaced:\n%s\n\n%s", above, below)
	}
}

func TestRolloutListsItsZones(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	p.addZone("example.org", "www 300 A 192.0.2.1")
	p.apply()
	p.addZone("example.net", "www 300 A 192.0.2.1")
	p.apply()
	must(p.client.CreateNode(ctx, client.NewNode{Name: "fra-1", Cohort: true}))
	p.addZone("example.com", "www 300 A 192.0.2.1")
	v, coordinated := p.signIn("operator"), &client.RolloutOptions{Mode: "coordinated"}
	id := must(p.client.Apply(ctx, client.ApplyRequest{Rollout: coordinated})).Rollout.ID
	v.get("/rollouts/"+id).want(200, ">example.com<", "!example.net", "from=2&amp;to=3", "goes live automatically").submit("stop").want(303)
	v.get("/rollouts/"+id).want(200, ">example.com<", "!What happens next")
	id = must(p.client.Rollback(ctx, client.RollbackRequest{Version: 1, AcceptDisruption: true, Rollout: coordinated})).Rollout.ID
	v.get("/rollouts/"+id).want(200, ">example.net<", "!example.org", "from=2&amp;to=1")
}
