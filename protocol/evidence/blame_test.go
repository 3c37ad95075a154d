package evidence

import (
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

func TestWeighLimitsEachClient(t *testing.T) {
	for want, counts := range map[uint64][]ClientCounts{
		0: {{}, {1000}, {1000, 1000}, {1000, 2, 2}},
		3: {{1000, 1, 1, 1}, {1, 1000, 1, 1000}},
		6: {{3, 3, 3}, {3, 50, 1000}},
	} {
		for _, c := range counts {
			if _, got := c.Weigh(); got != want {
				t.Errorf("%v: kept %d, want %d", c[:4], got, want)
			}
		}
	}
}

func TestLostAnswersNeedSeveralResolvers(t *testing.T) {
	for want, clients := range map[verdict.Verdict]ClientCounts{verdict.Healthy: {98, 1, 1}, verdict.Harmful: {25, 25, 25, 25}} {
		lost := ChangedDecision{Signal: LostAnswers, Cause: "alias.example.org", Count: 100, Blame: Blame{Examined: 100, Clients: clients}}
		node := switched(counts{}, counts{Requests: 500, Changed: []ChangedDecision{lost}}, func(_ *NodeEvidence, s *TrafficSubject) {
			s.Host, s.HTTPChanged = "", false
		})
		a := Assess(Criteria{Margin: 0.01, Final: true}, []Member{node, node})
		if a.Verdict != want {
			t.Fatalf("got %s (%s), want %s", a.Verdict, a.Summary, want)
		}
		for _, f := range a.Findings {
			if e := f.Effect; e.Name != "example.com" || e.Cause != "" {
				t.Errorf("the effect names another zone: %+v", e)
			}
		}
	}
}

func TestOlderNodesNeedNeitherClientsNorPersistence(t *testing.T) {
	newer := failing(50, 50)
	newer.Blame = map[string]Blame{string(ServerErrors): {Examined: 50}}
	members := []Member{switched(counts{Requests: 1000}, newer)}
	if a := Assess(Criteria{Margin: 0.01, Bake: true}, members); len(a.Findings) > 0 {
		t.Errorf("without blame: %s", a.Summary)
	}
	members = append(members, switched(counts{Requests: 1000}, failing(40, 50)))
	if a := Assess(Criteria{Margin: 0.01, Bake: true}, members); a.Verdict != verdict.Harmful || a.Findings[0].Trial.Failed != 40 {
		t.Errorf("with an older node: %s", a.Summary)
	}
}

func TestStageWithoutTrafficIsNotHealthy(t *testing.T) {
	idle := switched(counts{}, counts{})
	idle.Report.Subjects = append(idle.Report.Subjects, TrafficSubject{Zone: "example.org", Host: "www.example.org", After: counts{Requests: 50}})
	busy := switched(counts{}, counts{}, func(r *NodeEvidence, s *TrafficSubject) { r.Switched, s.Waiting = false, counts{Requests: 50} })
	if a := Assess(Criteria{Margin: 0.01, Soak: 5 * time.Second}, []Member{idle, busy}); a.Verdict != verdict.Inconclusive || !a.Waiting {
		t.Errorf("got %s (%s), waiting %t", a.Verdict, a.Summary, a.Waiting)
	}
}

func TestAcceptedPredictionsCoverFindings(t *testing.T) {
	const zone, host = "example.com", "www.example.com"
	latency := ImpactEffect{ID: LatencyID(zone, host), Harmful: true, LatencyMS: 150}
	id := FindingID(zone, host, ClientErrors, FrontPage)
	probe := func(r *NodeEvidence, _ *TrafficSubject) {
		r.Findings = []HealthFinding{{
			Verdict: verdict.Harmful, Signal: ProbeFailed, Zone: zone, Host: host,
			Effect: &ImpactEffect{ID: id, Zone: zone, Name: host, Cause: BackendCause(ClientErrors, FrontPage)},
		}}
	}
	missing := func(group string) ImpactEffect {
		return ImpactEffect{ID: "0123abcd", Name: host, Harmful: true, Cause: BackendCause(ClientErrors, group)}
	}
	good := counts{Requests: 1000}
	for name, c := range map[string]struct {
		predicted ImpactEffect
		member    Member
		want      verdict.Verdict
		excused   int
	}{
		"latency":      {latency, switched(good, slow(200, 200, 3)), verdict.Healthy, 0},
		"much slower":  {latency, switched(good, slow(200, 200, 6)), verdict.Harmful, 0},
		"other signal": {latency, switched(good, failing(50, 50)), verdict.Harmful, 0},
		"front page":   {missing(FrontPage), switched(good, good, probe), verdict.Healthy, 1},
		"other page":   {missing("GET /old"), switched(good, good, probe), verdict.Harmful, 0},
	} {
		a := Assess(Criteria{Margin: 0.01, Consents: map[string]Consent{zone: {Predicted: []ImpactEffect{c.predicted}}}}, []Member{c.member})
		if a.Verdict != c.want || len(a.Excused()) != c.excused {
			t.Errorf("%s: got %s (%s), excused %q", name, a.Verdict, a.Summary, a.Excused())
		}
	}
}
