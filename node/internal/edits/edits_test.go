package edits_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/guardyn-edge/guardyn/node/internal/edits"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// platform returns a snapshot of one zone, or of none for "-". Words describe the zone: /path is a
// rule that blocks it, pool=N a pool with that port, @pool the pool of www, and "again" another ID.
func platform(t *testing.T, words string) *snapshot.Snapshot {
	t.Helper()
	id, balancer := 1, ""
	var rules, pools []string
	for word := range strings.FieldsSeq(words) {
		switch name, port, isPool := strings.Cut(word, "="); {
		case word == "again":
			id++
		case word[0] == '/':
			expression := "http.path == '" + strings.ReplaceAll(word, "|", "' || http.path == '") + "'"
			rules = append(rules, fmt.Sprintf(`{"expression":%q,"action":"block"}`, expression))
		case word[0] == '@':
			balancer = fmt.Sprintf(`"www.example.com":{"pools":[%q]}`, word[1:])
		case isPool: // only the control plane knows that it allows a private address
			pools = append(pools, fmt.Sprintf(`%q:{"origins":[{"name":"a","address":"10.0.0.1:%s"}]}`, name, port))
		}
	}
	text := fmt.Appendf(nil, `[{"id":"0190f6a0-0000-7000-8000-00000000000%d","name":"example.com",
		"rulesets":{"custom":[%s]},"pools":{%s},"load_balancers":{%s}}]`, id, strings.Join(rules, ","), strings.Join(pools, ","), balancer)
	var zones []*zone.Zone
	if err := json.Unmarshal(text, &zones); err != nil {
		t.Fatal(err)
	}
	if words == "-" {
		zones = nil
	}
	s, err := snapshot.Of(zones...)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestRevert(t *testing.T) {
	for name, tc := range map[string]struct{ before, after, later, want, dependent string }{
		"another rule stays":       {"", "/cart", "/cart /git", "/git", ""},
		"a repair passes":          {"/cart", "/cart p=1", "p=1 q=1", "q=1", ""},
		"undone beside an edit":    {"p=1", "p=2", "p=1 /git", "p=1 /git", ""},
		"replaced":                 {"p=1", "p=2", "p=3", "p=3", ""},
		"one of two undone":        {"p=1 q=1", "p=2 q=2", "p=1 q=2", "p=1 q=1", ""},
		"rule edited again":        {"p=1", "p=1 /cart", "p=2 /cart|/pay", "p=2", "custom rules"},
		"site moved to the pool":   {"p=1 @p", "p=1 q=1 @p", "/git p=2 q=1 @q", "/git p=2 @p", "www.example.com"},
		"earlier pool deleted":     {"p=1 q=1 @p", "p=1 q=1 @q", "q=2 @q", "p=1 q=2 @p", "pool p"},
		"new zone edited":          {"-", "p=1", "p=2", "-", ""},
		"new zone deleted":         {"-", "p=1", "-", "-", ""},
		"edited zone deleted":      {"p=1", "p=2", "-", "-", ""},
		"zone still deleted":       {"p=1", "-", "-", "p=1", ""},
		"zone created again, bare": {"p=1", "-", "again", "p=1", ""},
		"zone restored":            {"p=1", "-", "again p=1", "again p=1", ""},
	} {
		t.Run(name, func(t *testing.T) {
			set, later := edits.Between(platform(t, tc.before), platform(t, tc.after)), platform(t, tc.later)
			if remains := tc.want != tc.later; set.Outlasts(later, later) != remains {
				t.Errorf("Outlasts is %t", !remains)
			}
			got, dependent, err := set.Revert(later)
			if err != nil {
				t.Fatal(err)
			}
			if got.ContentHash() != platform(t, tc.want).ContentHash() || set.Outlasts(got, got) {
				t.Errorf("got %s", got.JSON())
			}
			if strings.TrimSuffix(strings.Join(dependent, ","), " in example.com") != tc.dependent {
				t.Errorf("the dependent objects are %q, want %q", dependent, tc.dependent)
			}
		})
	}
}

func TestUndoneBy(t *testing.T) {
	set := edits.Between(platform(t, "p=1"), platform(t, "p=2 /cart"))
	for step, want := range map[[2]string]bool{
		{"p=2 /cart /git", "p=1 /git"}: true,
		{"p=2 /cart", "p=2"}:           false,
		{"p=2 /cart", "p=3"}:           false,
		{"p=1", "p=1 q=1"}:             false,
		{"p=2 /cart", "-"}:             false,
	} {
		if set.UndoneBy(platform(t, step[0]), platform(t, step[1])) != want {
			t.Errorf("%q is an undo: %t", step, !want)
		}
	}
}
