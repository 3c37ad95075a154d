package console_test

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
)

const example = "/zones/example.com"

// addObjects gives example.com one object of most kinds, with values that a form could lose.
func (p *plane) addObjects() {
	must(p.client.Sync(p.t.Context(), client.SyncRequest{Files: []client.SyncFile{{Name: "zone.yaml", YAML: `
zone: example.com
records: {www: {A: [{content: 192.0.2.1}]}}
rulesets:
  custom:
    - {expression: "true", action: block, enabled: false, parameters: {status: 451, body: "\na\r\nb"}}
    - {expression: 'http.path == "/a"', action: skip, parameters: {phases: [cache, origin]}}
    - expression: 'http.path == "/private"'
      action: forward_auth
      parameters: {pool: web, path: /check, copy_headers: [Remote-User], location_expression: '"/login?to=" + url_encode(http.raw_uri)'}
  redirect:
    - {expression: 'http.path == "/old"', action: redirect, parameters: {status: 308, location_expression: '"https://" + http.host + "/new"', allowed_hosts: [example.net]}}
    - {expression: 'http.path == "/older"', action: redirect, parameters: {location: /old}}
  transform_request:
    - {expression: "true", action: rewrite, parameters: {query: ""}}
    - {expression: "true", action: rewrite, parameters: {path_expression: 'trim_prefix(http.path, "/api")', query_expression: '"m=" + http.method'}}
    - {expression: "true", action: set_header, parameters: {name: X-Method, value_expression: http.method}}
  transform_response:
    - {expression: "true", action: set_header, parameters: {name: Access-Control-Allow-Origin, value: "*", always: true}}
lists: {words: {kind: string, items: [" a", "b\nc", '"d"']}}
pools:
  web:
    origins: [{name: a, address: "127.0.0.1:1"}, {name: b, address: "127.0.0.1:2", scheme: https, sni: b.example.com, enabled: false}]
    health: {expected_status: [204]}
    timeouts: {connect: 1s, write: 2s, response_header: 10m, stream_idle: 1h, keep_alive: 3s, retry: 4s}
    outlier_detection: {failure_status: []}
load_balancers: {www.example.com: {pools: [web], sticky: {}}}
settings: {normalize_urls: true, origin_https: true, compression: true, log_sampling: "0%", error_pages: {"503": "<h1>Back soon</h1>"}, checks: {home: {url: "http://www.example.com/", contains: "404"}}}
`}}}))
}

func TestConcurrentEditsConflict(t *testing.T) {
	p := newPlane(t)
	p.addObjects()
	must(p.client.CreateNode(t.Context(), client.NewNode{Name: "fra-1"}))
	record := must(p.client.Records(t.Context(), "example.com", client.RecordFilter{}, client.PageOptions{})).Items[0]
	v := p.signIn("operator")
	dns, rules := v.get(example+"/dns"), v.get(example+"/rules")
	for _, tt := range []struct{ path, form, field, first, second string }{
		{example + "/dns?edit=" + record.ID, "record", "content", "192.0.2.2", "192.0.2.3"},
		{example + "/rules/edit?phase=redirect&n=1", "rule", "description", "first", "second"},
		{example + "/rules/list?name=words", "object", "items", "first", "second"},
		{example + "/origins/pool?name=web", "object", "origin0.weight", "2", "3"},
		{example + "/origins/balancer?name=www", "object", "cookie", "first", "second"},
		{example + "/sites/edit?host=www.example.com", "site", "body_limit", "1MiB", "2MiB"},
		{example + "/cache/policy", "policy", "max_ttl", "10s", "20s"},
		{example + "/settings", "settings", "error_pages.503", "first", "second"},
		{"/policy", "policy", "method", "trial", "coordinated"},
		{"/fleet/nodes/fra-1", "labels", "labels", "role=first", "role=second"},
	} {
		opened := v.get(tt.path)
		opened.submit(tt.form, tt.field, tt.first).want(303)
		again := opened.submit(tt.form, tt.field, tt.second).want(200, "Nothing was overwritten").submit(tt.form).want(200)
		if input, saved := again.values(tt.form).Get(tt.field), v.get(tt.path).values(tt.form).Get(tt.field); input != tt.second || saved != tt.first {
			t.Errorf("%s: the form has %q and %q is saved", tt.path, input, saved)
		}
	}
	dns.submit("proxy").want(200, "Nothing was overwritten")
	rules.submit("arrange", "move", "0 0").want(200, "Nothing was overwritten")
	v.get(example+"/rules/list").submit("object", "name", "words").want(200, "already exists")
	list := v.get(example + "/rules/list?name=words")
	list.submit("delete").want(303)
	list.submit("object", "items", "kept-input").want(200, "Nothing was overwritten", "kept-input")
}

func TestConflictShowsReplacedRecords(t *testing.T) {
	p := newPlane(t)
	p.addObjects()
	record := must(p.client.Records(t.Context(), "example.com", client.RecordFilter{}, client.PageOptions{})).Items[0]
	opened := p.signIn("editor").get(example + "/dns?edit=" + record.ID)
	check(p.client.DeleteRecordIf(t.Context(), "example.com", record.ID, client.WriteOptions{}))
	for _, address := range []string{"192.0.2.7", "192.0.2.8"} {
		must(p.client.AddRecord(t.Context(), "example.com", client.RecordEdit{Name: "www", Type: "A", Content: address}))
	}
	opened.submit("record", "content", "192.0.2.9").want(200, "Nothing was overwritten", "<del>192.0.2.<mark>7", "<del>192.0.2.8")
}

func TestSavingAFormLosesNothing(t *testing.T) {
	p := newPlane(t)
	p.addObjects()
	p.apply()
	v := p.signIn("editor")
	for path, id := range map[string]string{
		"/rules/edit?phase=custom&n=1": "rule", "/rules/edit?phase=custom&n=2": "rule", "/rules/edit?phase=transform_request&n=1": "rule",
		"/rules/edit?phase=custom&n=3": "rule", "/rules/edit?phase=redirect&n=1": "rule",
		"/rules/edit?phase=transform_request&n=2": "rule", "/rules/edit?phase=transform_request&n=3": "rule",
		"/rules/edit?phase=transform_response&n=1": "rule",
		"/origins/pool?name=web":                   "object", "/origins/balancer?name=www": "object", "/cache/policy": "policy", "/settings": "settings",
	} {
		v.get(example + path).submit(id).want(303)
	}
	list := v.get(example + "/rules/list?name=words")
	list.submit("object", "items", "\r\n"+list.values("object").Get("items")).want(303)
	v.get(example+"/history/restore").want(200, "No edits")
}

func TestBalancerCanBeDNSOnly(t *testing.T) {
	p := newPlane(t)
	p.addObjects()
	v := p.signIn("editor")
	const path = example + "/origins/balancer?name=www"
	v.get(path).submit("object", "dns_only", "on", "sticky", "on").want(200, "takes only pools, fallback and dns_ttl")
	v.get(path).submit("object", "dns_only", "on", "dns_ttl", "60", "sticky", "").want(303)
	if b, _, err := p.client.LoadBalancer(t.Context(), "example.com", "www"); err != nil || !b.DNSOnly || b.DNSTTL != 60 {
		t.Errorf("saved %+v, %v", b, err)
	}
	v.get(example+"/origins").want(200, "(DNS only)")
	v.get(path).submit("object", "dns_only", "").want(303)
}

func TestRulesCanBeReordered(t *testing.T) {
	p := newPlane(t)
	p.addObjects()
	v := p.signIn("editor")
	v.get(example+"/rules").submit("arrange", "move", "0 1").want(303)
	if got := v.get(example + "/rules/edit?phase=redirect&n=1").values("rule").Get("expression"); got != `http.path == "/older"` {
		t.Errorf("the first rule's expression is %q", got)
	}
}

func TestSavingARuleThatCannotMatchWarns(t *testing.T) {
	p := newPlane(t)
	p.addObjects()
	v := p.signIn("editor")
	v.get(example+"/rules/edit?phase=custom").submit("rule", "expression", `http.path.startsWith("admin/")`).want(303)
	v.get(example+"/rules").want(200, "Some rules can never match.", "a path starts with")
}

func TestNewNodeGetsTheFleetSettings(t *testing.T) {
	p := newPlane(t)
	fleet := must(p.client.NodeSettings(t.Context()))
	p.signIn("operator").get("/fleet/new").submit("node", "name", "fra-1").want(200,
		"GUARDYN_API_URL="+p.url, "GUARDYN_CONFIG_PUBLIC_KEYS="+fleet.PublicKeys[0],
		"GUARDYN_ALLOWED_ORIGINS=127.", "#GUARDYN_EDGE_ADDRESSES=", "GUARDYN_NODE_TOKEN=")
}

func TestErrorsAppearBesideTheField(t *testing.T) {
	p := newPlane(t)
	p.addObjects()
	v := p.signIn("editor")
	for _, tt := range []struct{ path, form, field, value, text string }{
		{example + "/dns?edit=new", "record", "name", "a..b", "a..b"},
		{example + "/dns?edit=new", "record", "content", "192.0.2", "192.0.2"},
		{example + "/dns?edit=new", "record", "ttl", "soon", "soon"},
		{example + "/rules/edit?phase=custom", "rule", "expression", "true &&\r\n\"é\" == nothing", "== <mark>n</mark>othing"},
		{example + "/settings", "settings", "hsts", "forever", "forever"},
		{example + "/tls/host", "object", "key", "-----BEGIN PRIVATE KEY-----\nsensitive", "!sensitive"},
		{"/new/import?zone=example.org", "import", "text", "a 60 A 192.0.2.1\nb 60 A wrong", "Line 2"},
	} {
		v.get(tt.path).submit(tt.form, "name", "www", "content", "192.0.2.9", tt.field, tt.value).
			want(200, `class="error" id="`+tt.form+"-"+tt.field+`-note"`, tt.text)
	}
}

func TestOnlyTheReviewedChangeIsPublished(t *testing.T) {
	p := newPlane(t)
	v := p.signIn("operator")
	for i := range 22 {
		p.addZone(fmt.Sprintf("z%02d.example", i), "www 300 A 192.0.2.1")
	}
	v.get("/review?start=20").want(200, "<ins>www.z21.example", "!<ins>www.z00.example", "Edited by operator@example.com")
	v.get("/review?choose=on").want(200, "No changes selected", `!value="publish"`)
	reviewed := v.get("/review?zone=z00.example")
	preview := v.get("/new/import?zone=z00.example").submit("import", "text", "a 60 A 192.0.2.5", "replace", "on").want(200, "removes 1 record")
	v.get("/zones/z00.example/dns?edit=new").submit("record", "name", "late", "content", "192.0.2.2").want(303)
	preview.submit("import").want(200, "nothing was imported", "removes 2 records")
	reviewed.submit("publish", "message", "kept message").want(200, "nothing was published", "<ins>late.z00").submit("publish").want(303)
	v.get("/history").want(200, "kept message", "!Version 2")
	v.get("/new/import?zone=new.example").submit("import", "text", "a 60 CNAME b.example.net\na 60 TXT x").
		want(200, "Line 1: the CNAME target", "cannot be published", "2 edits")
	v.get("/new/import?zone=z00.example").submit("import", "text", "; empty", "replace", "on").want(200, "would leave the zone empty", `!name="previewed"`)
	v.get("/zones/z01.example/dns?edit=new").submit("record", "name", "now", "content", "192.0.2.2", "ttl", "0").want(303)
	v.get("/zones/z01.example/dns").want(200, ">0 s<")
	v.get("/zones?state=live").want(200, "z00.example", "!z01.example", "21 pending")

	v.get("/zones/z00.example/settings").submit("delete").want(303)
	v.get("/review?zone=z00.example").submit("publish", "method", "direct").want(200, `id="publish-accept_disruption-note"`)
	v.get("/zones/z00.example/history/restore").submit("restore").want(303)
	p.apply()
	v.get("/history/rollback?version=1").want(200, "<del>www.z01.example").submit("rollback", "accept_disruption", "on").want(303)
	v.get("/zones").want(200, "21 rolled back")
}

func TestSearchAndPaging(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "$TTL 60\n$GENERATE 100-219 h$ A 192.0.2.$\nz_z TXT Token")
	v := p.signIn("viewer")
	follow := func(from *page, text string) *page {
		return v.get(regexp.MustCompile(`href="/console([^"]+)">` + text).FindStringSubmatch(from.body)[1])
	}
	last := follow(follow(v.get(example+"/dns"), "Next"), "Next").want(200, ">h200<", "!>h199<")
	follow(last, "Previous").want(200, ">h150<", ">h199<", "!>h200<")
	for _, q := range []string{"q=_", "q=tOKEN", "type=TXT"} {
		v.get(example+"/dns?"+q).want(200, ">z_z<", "!>h100<")
	}
	v.get(example+"/dns?q=%25").want(200, "No records match")
}

func TestTrafficIsSummedAcrossControlPlanes(t *testing.T) {
	p := newPlane(t)
	z, token := p.addZone("example.com", "www 300 A 192.0.2.1"), must(p.client.CreateNode(t.Context(), client.NewNode{Name: "fra-1"})).Secret
	p.apply()
	report := func(id string) error {
		other := p.another()
		defer other.Close(t.Context()) // stores the report
		return must(api.NewNodeClient(other.url, token, nil)).ReportTraffic(t.Context(), fleet.TrafficReport{
			Zones: map[string]fleet.TrafficSummary{id: {Status: [6]uint64{2: 900, 5: 100}, Queries: 617}},
		})
	}
	if check(errors.Join(report(z.ID), report(z.ID))); report("example.com") == nil {
		t.Error("accepted a report without a zone ID")
	}
	v := p.signIn("viewer")
	v.get(example+"/traffic").want(200, ">2,000<", ">10%<", ">1,234<", `class="marker"`)
	stored, now := p.Store(), time.Now().Unix()/60
	check(stored.PutTraffic(t.Context(), "later", now+61, now+1, nil))
	v.get(example+"/traffic").want(200, "No traffic in the last hour")
}

func TestAllErrorsAppearAtOnce(t *testing.T) {
	p := newPlane(t)
	p.addObjects()
	v := p.signIn("editor")
	for _, tt := range []struct{ path, form, input, invalid string }{
		{"/new/site", "site", "host,http://a,zone,a..b,origins,[::1]:1", "host origins zone"},
		{"/new/site", "site", "origins,ftp://192.0.2.1", "host origins"},
		{"/new/site", "site", "host,www.example.com,origins,192.0.2.9", "host"},
		{"/new/site", "site", "host,a.example.com,zone,example.org,origins,192.0.2.9", "zone"},
		{"/new/zone", "zone", "name,example.com", "name"},
		{"/new/zone", "zone", "name,a..b", "name"},
		{example + "/dns?edit=new", "record", "name,a..b,content,192.0.2,ttl,soon", "name content ttl"},
		{example + "/dns?edit=new", "record", "name,www,content,192.0.2.1,ttl,77", "content"},
		{example + "/rules/edit?phase=redirect", "rule", "expression,nothing,status,200", "expression status location"},
		{example + "/rules/list", "object", "name,a b,items,wrong", "name items"},
		{example + "/origins/pool", "object", "name,p,slow_start,x,origin0.name,a,origin0.address,a:b,origin0.weight,5000", "slow_start origin0.address origin0.weight"},
		{example + "/settings", "settings", "hsts,x,trusted_proxies,x,tls_ciphers,x,checks.home,x", "hsts trusted_proxies tls_ciphers checks.home"},
	} {
		got := v.get(tt.path).submit(tt.form, strings.Split(tt.input, ",")...)
		var invalid []string
		for _, m := range regexp.MustCompile(`class="error" id="\w+-(\S+)-note"`).FindAllStringSubmatch(got.body, -1) {
			invalid = append(invalid, m[1])
		}
		if strings.Join(invalid, " ") != tt.invalid {
			t.Errorf("%s with %s: errors beside %v, want %s", tt.path, tt.input, invalid, tt.invalid)
			continue
		}
		got.want(200, `!class="alert bad"`, "! --", "!gdn ", "!A content", "!Tls")
	}
}

func TestDiscardKeepsUnseenEdits(t *testing.T) {
	p := newPlane(t)
	p.addObjects()
	p.apply()
	v := p.signIn("operator")
	edit := func(text string) { v.get(example+"/settings").submit("settings", "error_pages.503", text).want(303) }
	edit("published")
	p.apply()
	for path, id := range map[string]string{example + "/history/restore": "restore", "/history/rollback?version=1&discard=on": "rollback"} {
		edit("previewed")
		opened := v.get(path)
		edit("unseen") // both edits have the same summary
		opened.submit(id, "accept_disruption", "on").want(200, "Nothing was overwritten")
		v.get(example+"/settings").want(200, "unseen")
	}
	// The API also catches an edit that arrives after the console's own check.
	preview := must(p.client.Discard(t.Context(), "example.com", client.DiscardRequest{DryRun: true}))
	edit("later")
	_, err := p.client.Discard(t.Context(), "example.com", client.DiscardRequest{IfFingerprint: preview.Fingerprint})
	if e, ok := errors.AsType[*client.Error](err); !ok || e.Status != 412 {
		t.Errorf("discard with an old fingerprint: got %v, want status 412", err)
	}
}

func TestRoleChangeDoesNotUndoARemoval(t *testing.T) {
	p := newPlane(t)
	v := p.signIn("admin")
	v.get("/members?email=viewer@example.com").submit("member", "role", "editor").want(303)
	opened := v.get("/members?email=viewer@example.com")
	check(p.client.RemoveMember(t.Context(), "viewer@example.com"))
	opened.submit("member", "role", "admin").want(200, "Nothing was overwritten")
}

func TestSettingsFormKeepsTheHeadersOfChecks(t *testing.T) {
	p := newPlane(t)
	p.addObjects()
	v := p.signIn("editor")
	save := func(input ...string) { v.get(example+"/settings").submit("settings", input...).want(303) }
	const sent, expected = "Accept: text/plain\nX-Client: app</textarea>", "Etag:</textarea>"
	save("checks-key", "api", "checks-new", "https://www.example.com/api", "request_headers-new", "accept: text/plain\r\nx-client: app", "response_headers-new", "etag")
	save("hsts", "1h")
	save("checks.api", "https://www.example.com/v2 200 all good")
	v.get(example+"/settings").want(200, "https://www.example.com/v2 200 all good</textarea>", sent, expected)
	v.get(example+"/settings").submit("settings", "request_headers.api", "Cookie: a=b").want(200, "checks are anonymous")
	save("response_headers.api", "")
	v.get(example+"/settings").want(200, sent, "!"+expected)
	save("checks.api", "")
	v.get(example+"/settings").want(200, "!"+sent)
}
