package evidence

import (
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/verdict"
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
		"four clients":             {"token", key, 40, four, true},
		"one client":               {"token", key, 40, Blame{Examined: 4, Clients: ClientCounts{4}}, false},
		"one shared address":       {"token", key, 40, crowded, false},
		"a kind that never worked": {"token", key, 0, four, false},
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

func TestBrokenScriptHasOneID(t *testing.T) {
	var probed HealthFinding
	member := switched(counts{Requests: 300}, counts{Requests: 300, ClientErrors: 100, NotFound: 100}, func(e *NodeEvidence, s *TrafficSubject) {
		s.Groups = []TrafficGroup{{Name: "GET /assets", Before: counts{Requests: 100}, After: counts{Requests: 100, ClientErrors: 100, NotFound: 100}}}
		cause := BackendCause(ClientErrors, "GET /assets")
		effect := &ImpactEffect{ID: AssetID(s.Zone, s.Host, cause), Zone: s.Zone, Name: s.Host, Cause: cause}
		probed = HealthFinding{Verdict: verdict.Harmful, Signal: ProbeFailed, Zone: s.Zone, Host: s.Host, Effect: effect}
		e.Findings = []HealthFinding{probed}
	})
	if got := Assess(Criteria{}, []Member{member}).Findings; len(got) != 1 || got[0].Effect.ID != probed.Effect.ID {
		t.Errorf("got %+v, want only the probe's finding", got)
	}
	accepted := Criteria{Consents: map[string]Consent{probed.Zone: {Accepted: []string{probed.Effect.ID}}}}
	if got := Assess(accepted, []Member{member}).Findings; len(got) > 0 {
		t.Errorf("with consent, got %+v", got)
	}
}
