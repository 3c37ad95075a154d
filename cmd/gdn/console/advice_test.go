package console_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/zone"
)

func (p *plane) letAdminsPublish(workspace string) {
	must(p.client.PutAdminPublish(p.t.Context(), workspace, client.AdminPublish{Enabled: true}))
}

func TestDefaultPublishGivesNoNameAway(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	p.addZone("example.com", "www 300 A 192.0.2.1")
	p.letAdminsPublish("Northwind")
	p.addTenant("Beta", "bank.example")
	gamma := p.addTenant("Gamma", "gamma.example")
	must(p.client.ApproveZone(ctx, "gamma.example", client.Approval{}))
	p.letAdminsPublish("Gamma")

	v := p.signIn("operator")
	review := v.get("/review").want(200, "Publish 1 zone", "leaves out 2 zones", "Beta, unverified", "Gamma, its admins publish", "!give these names")
	v.send("POST", "/review/impact", review.values("replay").Encode()).want(200, "!The configuration has changed")
	review.submit("publish", "method", "direct", "accept_unlisted", "on").want(303)
	if state := must(gamma.ZoneStatus(ctx, "gamma.example")).Zones.Items[0].State; state != "pending" {
		t.Errorf("another workspace's draft is %s", state)
	}
	v.get("/review").want(200, "No changes selected")

	bank := must(p.as("Beta").Zone(ctx, "bank.example")).ID
	all := v.get("/review?all=on").want(200, "Publish 2 zones", "bank.example to workspace Beta")
	all.submit("publish", "method", "direct", "accept_unlisted", "on").want(200, "tick each name")
	if claim := must(p.as("Beta").Claim(ctx, "bank.example")); claim.State != "unverified" {
		t.Fatalf("without consent, the name is %s", claim.State)
	}
	all.submit("publish", "method", "direct", "accept_unlisted", "on", "give", bank).want(303)
	if claim := must(p.as("Beta").Claim(ctx, "bank.example")); claim.State != "verified" {
		t.Errorf("with consent, the name is %s", claim.State)
	}
}

func TestAdviceFollowsTheUsersRights(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	p.letAdminsPublish("Northwind")
	admin, editor, viewer := p.signIn("admin"), p.signIn("editor"), p.signIn("viewer")
	admin.get("/new/site").submit("site", "host", "www.example.com", "origins", "192.0.2.1").want(200, "upload one", "!gdn ")

	admin.get(example+"/pending").want(200, "host www.example.com", "!load balancer", "!no_cache")
	admin.get(example+"/overview").want(200, "Prove ownership…", "!Publish…", "Do not point the domain", "!gdn ")
	admin.get("/review?zone=example.com").want(422, "This cannot be done yet", `href="/console/zones/example.com/overview">Check the proof`, "!gdn ")
	viewer.get(example+"/dns").want(200, "Ask an editor to check the proof", "!gdn ")

	must(p.client.ApproveZone(ctx, "example.com", client.Approval{}))
	admin.get(example+"/dns").want(200, "Publish…", "!reviews and publishes")
	editor.get(example+"/dns").want(200, "An admin reviews and publishes")
	editor.get(example+"/dns/dnssec").want(200, "Ask an admin", "!Enable DNSSEC")
	admin.get(example+"/dns/dnssec").want(200, "Enable DNSSEC")
}

func TestConsentToAChildZone(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "shop 300 NS ns.example.net.")
	child := p.addTenant("Shop", "example.org")
	claims := p.signIn("editor").get("/claims")
	claims.submit("consent", "child", "shop.example.net", "recipient", "Shop").want(200, `id="consent-child-note"`)
	given := claims.submit("consent", "child", "shop.example.com", "recipient", "Shop").follow().want(200, "Withdraw")
	must(child.CreateZone(t.Context(), client.NewZone{Name: "shop.example.com"}))
	p.signIn("Shop").get("/claims").want(200, "shop.example.com", "!Withdraw")
	given.submit("withdraw").follow().want(200, "Consent is withdrawn", "!Withdraw<")
}

func TestRecordsSortByValue(t *testing.T) {
	p := newPlane(t)
	var file strings.Builder
	var want, got []string
	for i := range 120 {
		fmt.Fprintf(&file, "%d 300 PTR h.example.com.\n", i)
		want = append(want, fmt.Sprint(i))
	}
	p.addZone("2.0.192.in-addr.arpa", file.String())
	v, owner := p.signIn("editor"), regexp.MustCompile(`class="name owner">(\d+)`)
	for _, after := range []string{"", "~~50", "~~100"} {
		for _, m := range owner.FindAllStringSubmatch(v.get("/zones/2.0.192.in-addr.arpa/dns?after="+after).body, -1) {
			got = append(got, m[1])
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the names %v", got)
	}
	record := must(p.client.Records(t.Context(), "2.0.192.in-addr.arpa", client.RecordFilter{Name: "7"}, client.PageOptions{})).Items[0]
	v.get("/zones/2.0.192.in-addr.arpa/dns?edit="+record.ID).want(200, "Delete the record 7 PTR h.example.com")

	// A larger zone is paged by the API, even from a position in the sorted list.
	for i := range 2000 {
		fmt.Fprintf(&file, "h%d 300 PTR h.example.com.\n", i)
	}
	p.addZone("example.com", file.String())
	if got := owner.FindAllStringSubmatch(v.get(example+"/dns?after=~~50").want(200).body, 3); got[2][1] != "10" {
		t.Errorf("a large zone begins with %v", got)
	}
}

func TestSitesAreCopiedWithinTheCeilings(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	must(p.client.PutPlan(ctx, zone.Plan{Name: "standard", Ceilings: zone.Ceilings{Pools: 3}}))
	must(p.client.PutSite(ctx, "a.example.com", client.SiteConfig{Origins: []string{"192.0.2.1"}, TLS: "none", BodyLimit: 1 << 20}, client.SiteWriteOptions{}))
	v := p.signIn("editor")
	v.get(example+"/sites/view?host=a.example.com").want(200, `href="http://a.example.com/"`)
	v.get(example+"/sites/copy?host=a.example.com").submit("copy", "host", "b.example.com").want(303)
	v.get(example+"/sites/copy?host=b.example.com").submit("copy", "host", "c.example.com", "rename", "on").want(303)
	wantCode(t, errorOf(p.client.Site(ctx, "b.example.com")), "not_found")
	if got := must(p.client.Site(ctx, "c.example.com")).Config; got.BodyLimit != 1<<20 {
		t.Errorf("the renamed site has the options %+v", got)
	}
	add := func(host string) *page {
		return v.get("/new/site").submit("site", "host", host, "origins", "192.0.2.1", "no_tls", "on", "https_only", "")
	}
	add("d.example.com").want(303)
	add("e.example.com").want(200, "The site was not added", "allows 3 pools")
	wantCode(t, errorOf(p.client.Site(ctx, "e.example.com")), "not_found")
	v.get("/quotas").want(200, "3 of 3, in example.com")
	p.addTenant("Other", "example.org")
	p.signIn("Other").get("/quotas").want(200, "!example.com")
}

func TestTrafficCoversLongerPeriodsAndTheWorkspace(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "")
	p.addTraffic("example.com")
	p.addTenant("Other", "example.org")
	v := p.signIn("viewer")
	for _, period := range []string{"hour", "day", "week"} {
		v.get(example+"/traffic?period="+period).want(200, "in the last "+period, "Times are in UTC.")
		v.get("/traffic?period="+period).want(200, "!No traffic")
		p.signIn("Other").get("/traffic?period="+period).want(200, "No traffic in the last "+period)
	}
	v.header.Set("Cookie", "gdn_offset=330")
	v.get(example+"/traffic").want(200, "Times are in UTC+5:30.")
	wantCode(t, errorOf(p.client.TrafficHistory(t.Context(), "example.com", "year")), "problems")
}
