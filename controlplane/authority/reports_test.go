package authority

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

func TestSecondaryProgress(t *testing.T) {
	const head = 1000
	type seen = zonedns.Observation
	for _, c := range []struct {
		name       string
		was, is    seen
		current    bool
		errorHolds string
	}{
		{"caught up", seen{Serial: 999, Error: "timeout"}, seen{Serial: head}, true, ""},
		{"a node that it does not admit", seen{Serial: head}, seen{Error: "refused"}, true, ""},
		{"behind", seen{Serial: 999}, seen{Error: "refused"}, false, "refused"},
		{"another primary's serial", seen{}, seen{Serial: 5000}, false, "--after 5000"},
		{"moved to another primary", seen{Serial: head}, seen{Serial: 5000}, false, "--after 5000"},
	} {
		got := secondaryProgress(c.was, c.is, head)
		if got.Has(head) != c.current || !strings.Contains(got.Error, c.errorHolds) || (got.Error == "") != c.current {
			t.Errorf("%s: got %+v", c.name, got)
		}
	}
}
