package replay

import (
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

func blocks(expression string) edits {
	return edits{rule(zone.PhaseCustom, expression, zone.ActionBlock, zone.Parameters{})}
}

const outsideOffice = `!cidr("198.18.0.0/24").contains(ip.src)`

func TestFrontPagesNeedNoSamples(t *testing.T) {
	lasting := func(value string) edits {
		return edits{rule(zone.PhaseTransformResponse, "true", zone.ActionSetHeader, zone.Parameters{Name: "Cache-Control", Value: value})}
	}
	checkAll(t, map[string]scenario{
		"strangers refused":   {nil, blocks(outsideOffice), nil, "served → blocked by custom rule 1 GET /"},
		"all visitors pass":   {nil, blocks(outsideOffice), hits{{line: "/api"}}, ""},
		"no front page":       {nil, blocks(`http.path == "/"`), hits{{line: "/", status: 404}}, ""},
		"another path":        {nil, blocks(`http.path == "/admin"`), nil, ""},
		"already closed":      {blocks(outsideOffice), blocks("true"), nil, ""},
		"page kept for years": {nil, lasting("max-age=31536000, immutable"), nil, "no later change or undo reaches them"},
		"page kept for hours": {nil, lasting("max-age=7200"), nil, ""},
		"script kept":         {nil, lasting("max-age=31536000"), hits{{line: "/a.js", got: "Content-Type: text/javascript"}}, ""},
	})
}

func TestReplayAfterARestart(t *testing.T) {
	const admin = `http.path == "/admin" && `
	admins := times(3, hit{line: "/admin", sent: "Cookie: login=secret"})
	searches := append(times(2, hit{line: "/search"}), times(3, hit{line: "/search?q=boots"})...)
	rewrites := func(expression string, to zone.Parameters) edits {
		return edits{rule(zone.PhaseTransformRequest, expression, zone.ActionRewrite, to)}
	}
	members := times(3, hit{line: "/", sent: "Cookie: login=secret", got: html + "|Cache-Control: private"})
	for name, c := range map[string]struct {
		scenario
		unchecked bool
	}{
		"program":              {scenario{nil, blocks(`http.headers["user-agent"].contains("git")`), hits{{line: "/a", sent: "User-Agent: git/2.1"}}, "GET /*"}, false},
		"method":               {scenario{nil, blocks(`http.method == "PROPFIND"`), hits{{line: "PROPFIND /ann/"}}, "PROPFIND /*"}, false},
		"public page":          {scenario{nil, blocks(admin + outsideOffice), times(3, hit{line: "/admin"}), "GET /admin"}, false},
		"members' page cached": {scenario{nil, edits{cacheFor("true", time.Minute)}, append(times(3, hit{line: "/", got: html}), members...), "signed-in users get the anonymous page"}, true},
		"query dropped":        {scenario{nil, rewrites(`http.path == "/search"`, zone.Parameters{Query: new("")}), searches, "without query parameters"}, true},
		"tracking dropped":     {scenario{nil, rewrites(`http.path == "/"`, zone.Parameters{Query: new("")}), times(3, hit{line: "/?utm_source=a"}), ""}, true},
		"pages rewritten to /": {scenario{nil, rewrites(`http.path != "/"`, zone.Parameters{Path: "/"}), hits{{line: "/"}, {line: "/a"}, {line: "/b"}}, "same URL as a different page"}, true},
		"unknown address":      {scenario{nil, blocks(admin + outsideOffice), admins, ""}, true},
		"unknown cookie":       {scenario{nil, blocks(admin + `!("login" in http.cookies)`), admins, ""}, true},
		"unknown query":        {scenario{nil, blocks(admin + `http.query == ""`), times(3, hit{line: "/admin?a"}), ""}, true},
		"scanners":             {scenario{nil, blocks(`http.path == "/admin"`), times(3, hit{line: "/admin", status: 403}), ""}, true},
		"block lifted":         {scenario{blocks(`http.path == "/admin"`), nil, append(times(3, hit{line: "/admin"}), times(3, hit{line: "/"})...), "served to anyone"}, true},
		"allow list ended":     {scenario{blocks(admin + outsideOffice), nil, admins, "served to anyone"}, true},
	} {
		stored := traffic.EncodeLists(sampleOf(compile(nil, 1, site(c.before...)), c.hits))
		before, recorder := compile(nil, 1, site(c.before...)), traffic.NewRecorder(time.Now)
		must(0, traffic.RestoreLists(recorder, before, stored))
		comparison := &Comparison{Before: before, After: compile(before, 2, site(c.after...))}
		impact := comparison.run(t.Context(), recorder, time.Hour)
		if impact.Harmful != (c.want != "") || !strings.Contains(impact.Harm(), c.want) {
			t.Errorf("%s: got %q, want %q", name, impact.Harm(), c.want)
		}
		// An edit that nothing has matched gets a bake.
		if got := evidence.MayHaveUncheckedEdit(impact, "example.com"); got != c.unchecked {
			t.Errorf("%s: unchecked is %t", name, got)
		}
	}
}
