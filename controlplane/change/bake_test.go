package change

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// shop describes a zone with one site. rules holds actions and paths, as in "block /a, allow /b".
type shop struct{ origin, options, rules, office string }

func (s shop) zone(t *testing.T) *zone.Zone {
	var rules []string
	for rule := range strings.SplitSeq(s.rules, ", ") {
		action, path, isRule := strings.Cut(rule, " ")
		expression := fmt.Sprintf("http.path == %q", path)
		if path == "outsiders" {
			expression = `!in_list(ip.src, "office")`
		}
		if path == "secrets" {
			expression = `http.path.endsWith(".env")`
		}
		if isRule {
			rules = append(rules, fmt.Sprintf(`{"action":%q,"expression":%q}`, action, expression))
		}
	}
	fields := fmt.Sprintf(`"pools":{"p":{"origins":[{"name":"o","address":"%s.test:80"}]}}`, cmp.Or(s.origin, "old"))
	fields += `,"load_balancers":{"example.com":{"pools":["p"]` + s.options + `}},"rulesets":{"custom":[` + strings.Join(rules, ",") + `]}`
	if s.office != "" {
		fields += `,"lists":{"office":{"kind":"ip","items":["` + s.office + `"]}}`
	}
	return parseZone(t, fields)
}

func TestBakeRevertKeepsProtections(t *testing.T) {
	const (
		hash   = `"{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="`
		users  = `,"auth":{"users":{"a":` + hash + `,"b":` + hash + `}}`
		public = `,"paths":{"/share":{"public":true}}`
		app    = `,"files":{"directory":"/srv/app","fallback":"/index.html"},"paths":{"/api":{"pool":"p"}}`
		limit  = `,"body_limit":"1KiB"`
		fixed  = `,"responses":{"/metrics":{"status":403}}`
		a, b   = "192.0.2.0/24", "198.51.100.0/24"
	)
	// live is after, unless it is set.
	for name, c := range map[string]struct {
		before, after, live, want shop
	}{
		"a move behind old protections": {
			before: shop{options: users, rules: "block /a"}, after: shop{origin: "new", options: users, rules: "block /a"},
			want: shop{options: users, rules: "block /a"},
		},
		"a password with its users and public path": {
			after: shop{origin: "new", options: users + public + limit}, want: shop{options: users + public},
		},
		"a block with its exemption and list": {
			after: shop{origin: "new", rules: "allow /a, block outsiders, log /b", office: a},
			want:  shop{rules: "allow /a, block outsiders", office: a},
		},
		"a move of one path beside a fallback page": {
			before: shop{options: app, rules: "block secrets"}, after: shop{origin: "new", options: app, rules: "block secrets"},
			want: shop{options: app, rules: "block secrets"},
		},
		"two blocks": {
			after: shop{origin: "new", options: users, rules: "block /cart, block /admin"},
			want:  shop{options: users, rules: "block /cart, block /admin"},
		},
		"an edited list": {
			before: shop{rules: "block outsiders", office: a}, after: shop{rules: "block outsiders", office: b},
			want: shop{rules: "block outsiders", office: b},
		},
		"a removed exemption": {
			before: shop{rules: "allow /a, block outsiders", office: a}, after: shop{rules: "block outsiders", office: a},
			want: shop{rules: "block outsiders", office: a},
		},
		"a fixed error": {after: shop{options: fixed + limit}, want: shop{options: fixed}},
		"the old origin has lost its password": {
			before: shop{options: users}, after: shop{origin: "new", options: users + limit}, live: shop{origin: "new", options: limit},
			want: shop{origin: "new"},
		},
	} {
		live := cmp.Or(c.live, c.after).zone(t)
		plan := PlanBakeRevert(c.before.zone(t), c.after.zone(t), live)
		for _, wrong := range zonediff.OfEachObject(c.want.zone(t), without(plan.Edits, live)) {
			t.Errorf("%s: the result differs in %s: %q", name, wrong[0].Object.Title(), wrong.Texts())
		}
	}
}

func TestBakeDoesNotDivideALargeChange(t *testing.T) {
	after := shop{rules: "block /admin" + strings.Repeat(", log /a", maxTestedParts)}.zone(t)
	plan := PlanBakeRevert(shop{}.zone(t), after, after)
	z := &Zone{Live: after}
	if err := z.UndoPart(plan, asServed); err == nil || !strings.Contains(err.Error(), "/admin") {
		t.Errorf("got %v, want a refusal that names the block", err)
	}
}
