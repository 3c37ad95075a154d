package evidence

import (
	"testing"

	"github.com/guardyn-edge/guardyn/internal/safeguard/verdict"
)

func TestFewFailuresOfAKindNeedGoodWitnesses(t *testing.T) {
	const key = string(ServerErrors)
	four := Blame{Examined: 4, Clients: ClientCounts{1, 1, 1, 1}}
	crowded := four
	crowded.Crowded = 4
	for name, c := range map[string]struct {
		variant, key string
		before       uint64
		blame        Blame
		harmful      bool
	}{
		"four clients":                  {"token", key, 40, four, true},
		"one client":                    {"token", key, 40, Blame{Examined: 4, Clients: ClientCounts{4}}, false},
		"one shared address":            {"token", key, 40, crowded, false},
		"a kind that never worked":      {"token", key, 0, four, false},
		"an older node's rates":         {"", key, 40, four, false},
		"an older node's known failure": {"", "known " + key, 0, four, true},
	} {
		member := switched(counts{Requests: 300}, counts{Requests: 300}, func(_ *NodeEvidence, s *TrafficSubject) {
			after := counts{Requests: 8, ServerErrors: 4, Blame: map[string]Blame{c.key: c.blame}}
			s.Groups = []TrafficGroup{{Name: "PUT /files", Variant: c.variant, Before: counts{Requests: c.before}, After: after}}
		})
		if a := Assess(Criteria{Margin: 0.01}, []Member{member}); (a.Verdict == verdict.Harmful) != c.harmful {
			t.Errorf("%s: got %s: %s", name, a.Verdict, a.Summary)
		}
	}
}
