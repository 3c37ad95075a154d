package exposure

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

func TestRulesLostTellsAnEditFromALoss(t *testing.T) {
	parse := func(text string) (rules []zone.Rule) {
		for line := range strings.SplitSeq(text, "; ") {
			line, isOff := strings.CutPrefix(line, "off ")
			action, expression, _ := strings.Cut(line, " ")
			rules = append(rules, zone.Rule{Action: zone.Action(action), Expression: expression, Enabled: new(!isOff)})
		}
		return rules
	}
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
		{page + "; " + ban, page + ` || ip.src == ip("192.0.2.1")`, 0, 2},
		{ban, otherBan, 0, 1},
		{ban + "; " + otherBan, otherBan, 1, 0},
		{ban + "; " + otherBan, `block ip.src == ip("192.0.2.3")`, 1, 1},
		{`block ip.src in [ip("192.0.2.1"), ip("192.0.2.2")]`, `block ip.src in [ip("192.0.2.1")]`, 0, 1},
		{pages, `block http.path in ["/c", "/a]", "/b"]`, 0, 1},
		{pages, `block http.path in ["/a]", "/c"]`, 1, 0},
	} {
		lacking, edited := RulesLost(parse(c.rules), parse(c.file))
		if len(lacking) != c.lacking || len(edited) != c.edited {
			t.Errorf("%s → %s: got %d lacking and %d edited, want %d and %d", c.rules, c.file, len(lacking), len(edited), c.lacking, c.edited)
		}
	}
}
