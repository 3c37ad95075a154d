package exposure

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

// parseRules reads rules such as "block true; off log true".
func parseRules(text string) (rules []zone.Rule) {
	for line := range strings.SplitSeq(text, "; ") {
		line, isOff := strings.CutPrefix(line, "off ")
		action, expression, _ := strings.Cut(line, " ")
		rules = append(rules, zone.Rule{Action: zone.Action(action), Expression: expression, Enabled: new(!isOff)})
	}
	return rules
}

func TestRulesLostTellsAnEditFromALoss(t *testing.T) {
	const page, ban, otherBan = `block http.path == "/a"`, `block ip.src == ip("192.0.2.1")`, `block ip.src == ip("192.0.2.2")`
	const pages = `block http.path in ["/a]", "/b"]`
	for _, c := range []struct {
		rules, file     string
		lacking, edited int
	}{
		{page + "; " + ban, ban + "; " + page, 0, 0},
		{page + "; " + ban, ban, 1, 0},
		{"off " + page + "; log true", ban, 0, 0},
		{"rate_limit true; forward_auth true", "log true", 2, 0},
		{page, "off " + page, 0, 1},
		{page, `block http.path == "/b"`, 1, 0},
		{page + "; " + ban, page + ` || ip.src == ip("192.0.2.1")`, 0, 0},
		{ban, otherBan, 0, 1},
		{ban + "; " + otherBan, otherBan, 1, 0},
		{ban + "; " + otherBan, `block ip.src == ip("192.0.2.3")`, 1, 1},
		{`block ip.src in [ip("192.0.2.1"), ip("192.0.2.2")]`, `block ip.src in [ip("192.0.2.1")]`, 0, 1},
		{pages, `block http.path in ["/c", "/a]", "/b"]`, 0, 0},
		{pages, `block http.path in ["/a]", "/c"]`, 1, 0},
		// The longer list is the new form of one rule, and so not of the other.
		{`block ip.src in [ip("192.0.2.2")]; block ip.src in [ip("192.0.2.1")]`, `block ip.src in [ip("192.0.2.1"), ip("192.0.2.3")]`, 1, 0},
	} {
		lacking, edited := RulesLost(parseRules(c.rules), parseRules(c.file))
		if len(lacking) != c.lacking || len(edited) != c.edited {
			t.Errorf("%s → %s: got %d lacking and %d edited, want %d and %d", c.rules, c.file, len(lacking), len(edited), c.lacking, c.edited)
		}
	}
}

func TestOnlyAWiderBlockLosesNothing(t *testing.T) {
	const (
		x, y      = `http.path == "/x"`, `http.path == "/y"`
		both      = `http.path in ["/x", "/y"]`
		ann, bob  = `ip("192.0.2.1")`, `ip("192.0.2.2")`
		ban       = "ip.src == " + ann
		office    = x + " && ip.src != " + ann
		anyHeader = `http.headers.exists(h, h == "a" || h == "b")`
	)
	nested := func(e string) string {
		for i := range 12 {
			e = fmt.Sprintf(`(%s || http.query == "a%d") && http.uri != "/b%[2]d"`, e, i)
		}
		return e
	}
	for _, c := range []struct {
		name, live, file string
		isKept           bool
	}{
		{"a value becomes a list", "block " + x, "block " + both, true},
		{"an address becomes a list", "block " + ban, "block ip.src in [" + bob + ", " + ann + "]", true},
		{"a list becomes alternatives", "block " + both, "block " + y + " || " + ban + " || " + x, true},
		{"alternatives become a list", "block " + x + " || " + y, "block " + both, true},
		{"a further alternative", "block " + office, "block " + office + " || " + y, true},
		{"an alternative to a macro", "block " + anyHeader, "block " + y + " || " + anyHeader, true},
		{"a longer list inside a condition", "block " + office, "block " + both + " && ip.src != " + ann, true},
		{"an alternative inside a condition", "block " + x + " && " + ban, "block " + ban + " && (" + y + " || " + x + ")", true},
		{"fewer exempt addresses", "block !(ip.src in [" + ann + ", " + bob + "])", "block ip.src != " + bob, true},
		{"a condition less", "block " + office, "block " + x, true},
		{"deep nesting", "block " + nested(x), "block " + nested(both), true},
		{"behind the same allow rule", "allow " + ban + "; block " + x, "allow " + ban + "; block " + both, true},

		{"deep nesting that narrows", "block " + nested(both), "block " + nested(x), false},
		{"a negated comparison that can fail", "block http.path != string(int(http.query))", "block !(http.path != string(int(http.query)))", false},
		{"a narrower list", "block " + both, `block http.path in ["/x", "/z"]`, false},
		{"a list becomes a value", "block " + both, "block " + x, false},
		{"a lost alternative", "block " + x + " || " + ban, "block " + both, false},
		{"another variable", "block " + x, `block http.uri in ["/x", "/y"]`, false},
		{"a further condition", "block " + x, "block " + office, false},
		{"a condition on all alternatives", "block " + x, "block (" + x + " || " + y + ") && " + ban, false},
		{"a condition on the old alternative", "block " + x, "block " + y + " || " + office, false},
		{"a negation", "block " + x, "block !(" + x + " || " + y + ")", false},
		{"a branch", "block " + x, "block (" + x + " || " + y + ") ? false : true", false},
		{"a quotation", "block true", `block http.path == "/ || true || /"`, false},
		{"another macro", "block " + anyHeader, `block http.headers.exists(h, h == "a") || ` + y, false},
		{"an item that can fail", "block " + x, `block http.path in ["/x", string(int(http.query))]`, false},
		{"an invalid address", "block " + ban, "block ip.src in [" + ann + `, ip("x")]`, false},
		{"an invalid live rule", "block unknown", "block " + x, false},
		{"another exempt address", "block " + office, "block " + x + " && ip.src != " + bob + " || " + y, false},
		{"a readmitted address", "block " + office, "block " + office + " && ip.src != " + bob, false},
		{"a longer list of exempt addresses", "block !(ip.src in [" + ann + "])", "block !(ip.src in [" + ann + ", " + bob + "])", false},
		{"an exempt address becomes a ban", "block ip.src != " + ann, "block ip.src in [" + ann + ", " + bob + "]", false},
		{"a disabled rule", "block " + x, "off block " + both, false},
		{"another action", "block " + x, "log " + both, false},
		{"a rate limit", "rate_limit " + x, "rate_limit " + both, false},
		{"a sign-in rule", "forward_auth " + x, "forward_auth " + both, false},
		{"moved behind an allow rule", "block " + x + "; allow " + ban, "allow " + ban + "; block " + both, false},
		{"behind an allow rule that was disabled", "off allow " + ban + "; block " + x, "allow " + ban + "; block " + both, false},
	} {
		lacking, edited := RulesLost(parseRules(c.live), parseRules(c.file))
		if isKept := len(lacking)+len(edited) == 0; isKept != c.isKept {
			t.Errorf("%s: got %d lacking and %d edited rules", c.name, len(lacking), len(edited))
		}
	}

	file := parseRules("block " + both)
	file[0].Parameters.Status = 404
	if lacking, edited := RulesLost(parseRules("block "+x), file); len(lacking)+len(edited) == 0 {
		t.Error("a block with another status loses nothing")
	}
}
