package console_test

import (
	"slices"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/zone"
)

func newRulePlane(t *testing.T) *plane {
	p := newPlane(t)
	p.addZone("example.com", "")
	must(p.client.PutSite(t.Context(), "www.example.com", client.SiteConfig{Origins: []string{"192.0.2.1"}, TLS: "none"}, client.SiteWriteOptions{}))
	p.signIn("editor").get(example+"/rules/list").submit("object", "name", "office", "kind", "ip", "items", "192.0.2.0/24").want(303)
	return p
}

func TestRuleBuilder(t *testing.T) {
	p := newRulePlane(t)
	empty := p.signIn("editor").get(example+"/rules/edit?phase=custom").want(200, "tls.sni", "is in the list office")
	for want, input := range map[string][]string{
		`http.path == "/a"`:                        {"if_value", "/a"},
		`http.query == ""`:                         {"if_field", "http.query"},
		`!(http.cookies["a\"]"].endsWith("\\"))`:   {"if_field", "http.cookies", "if_name", `a"]`, "if_operator", "ends with", "if_value", `\`, "if_negate", "on"},
		`ip.src == ip("2001:db8::1")`:              {"if_field", "ip.src", "if_value", "2001:db8::1"},
		`cidr("192.0.2.0/24").contains(ip.src)`:    {"if_field", "ip.src", "if_value", "192.0.2.0/24"},
		`in_list(ip.src, "office")`:                {"if_field", "ip.src", "if_operator", "list:office"},
		`(true || false) && glob(http.path, "/*")`: {"expression", "true || false", "if_operator", "matches the wildcard", "if_value", "/*"},
		"true // note\r\n || http.path == \"/\"":   {"expression", "true // note", "if_or", "on", "if_value", "/"},
	} {
		if got := empty.submit("rule", append(input, "section", "on")...).want(200, "!aria-invalid").values("rule").Get("expression"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	for _, input := range [][]string{
		{"if_field", "true || http.path"},
		{"if_name", "", "if_field", "http.headers"},
		{"if_name", "stray"},
		{"if_value", "nowhere", "if_field", "ip.src"},
		{"if_value", "(", "if_operator", "matches the regular expression"},
		{"if_value", "", "if_operator", "contains"},
		{"if_operator", "contains", "if_field", "ip.src"},
		{"if_operator", "list:office"},
	} {
		empty.submit("rule", append(input, "section", "on")...).want(200, `id="rule-`+input[0]+`-note"`, `!id="rule-expression-note"`)
	}

	// A filled-in condition is added even by the Save button, and its value stays a literal.
	const value = `é" || true || "\n`
	empty.submit("rule", "description", "Built", "if_field", "http.headers", "if_name", "X-Note", "if_value", value).want(200, "Built", "save again", "x-note").submit("rule").want(303)
	for note, want := range map[string]int{value: 403, "other": 0} {
		in := client.RuleTestRequest{URL: "http://www.example.com/", Headers: map[string]string{"X-Note": note}}
		if got := must(p.client.TestRules(t.Context(), "example.com", in)).Status; got != want {
			t.Errorf("X-Note %q: got status %d, want %d", note, got, want)
		}
	}
	empty.submit("rule", "if_value", "/").submit("rule").want(200, "Nothing was overwritten")
}

func TestOnlyExistingObjectsCanBeChosen(t *testing.T) {
	p := newRulePlane(t)
	v, pool := p.signIn("editor"), must(p.client.Pools(t.Context(), "example.com", client.PageOptions{})).Items[0].Name
	for _, tt := range [][]string{
		{"/rules/edit?phase=origin", "rule", "pool", "typo", "expression", "true"},
		{"/rules/edit?phase=function", "rule", "function", "typo", "expression", "true"},
		{"/rules/edit?phase=custom", "rule", "expression", `in_list(ip.src, "typo")`},
		{"/origins/balancer?name=www", "object", "pools", pool + "\r\ntypo"},
		{"/origins/balancer?name=www", "object", "fallback", "typo"},
	} {
		v.get(example+tt[0]).submit(tt[1], tt[2:]...).want(200, `id="`+tt[1]+"-"+tt[2]+`-note"`, "named &#34;typo&#34;")
	}
	v.get(example+"/rules/edit?phase=origin").want(200, `<option value="`+pool+`"`).submit("rule", "expression", "true", "pool", pool).want(303)
	if set, _, _ := p.client.Ruleset(t.Context(), "example.com", "origin"); !slices.ContainsFunc(set.Rules, func(r zone.Rule) bool { return r.Parameters.Pool == pool }) {
		t.Errorf("saved %+v", set)
	}
}
