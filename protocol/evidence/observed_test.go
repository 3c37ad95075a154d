package evidence

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

// withFailures returns counts in which the failures are of random kinds, and none is blamed.
func withFailures(random *rand.Rand, failed, requests uint64) counts {
	c := counts{Requests: requests, Blame: map[string]Blame{}}
	kinds := []*uint64{&c.ServerErrors, &c.ClientErrors, &c.NotFound, &c.Abandoned, &c.Refused, &c.Loops}
	kinds = kinds[random.IntN(len(kinds)):]
	for range failed {
		*kinds[random.IntN(len(kinds))]++
	}
	c.ClientErrors += c.NotFound
	c.Redirects = c.Loops
	for _, m := range measures {
		c.Blame[m.key] = Blame{Examined: requests}
	}
	return c
}

func TestRiseOfTenPointsIsNeverHealthy(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	flip := func() bool { return random.IntN(2) == 0 }
	for range 5000 {
		beforeAll, afterAll := random.Uint64N(400), 30+random.Uint64N(400)
		beforeFailed := random.Uint64N(beforeAll*9/10 + 1)
		// The fewest failures that are ten points above the baseline.
		least := (afterAll*(10*beforeFailed+max(beforeAll, 1)) + 10*max(beforeAll, 1) - 1) / (10 * max(beforeAll, 1))
		afterFailed := least + random.Uint64N(afterAll-least+1)*random.Uint64N(2)

		nodes, affected := 1+random.Uint64N(3), flip()
		var members []Member
		for i := range nodes {
			part := func(n uint64) uint64 { return (n + i) / nodes }
			before := withFailures(random, part(beforeFailed), part(beforeAll))
			before.Blame = nil
			after := withFailures(random, part(afterFailed), part(afterAll))
			members = append(members, switched(before, after, func(_ *NodeEvidence, s *TrafficSubject) { s.HTTPChanged = affected }))
		}
		c := Criteria{Margin: random.Float64() / 2, Soak: time.Second, Final: flip(), Bake: flip(), Rollback: flip(), AcceptImpact: flip()}
		if a := Assess(c, members); a.Verdict == verdict.Healthy {
			t.Fatalf("%d of %d and then %d of %d requests failed, with %+v: %s", beforeFailed, beforeAll, afterFailed, afterAll, c, a.Summary)
		}
	}
}

func TestInconclusiveVerdictGivesItsReason(t *testing.T) {
	good := counts{Requests: 300}
	unblamed := func(failing ClientCounts) counts {
		return counts{
			Requests: 160, ClientErrors: 92, NotFound: 92, Failing: failing, Blame: map[string]Blame{string(ClientErrors): {Examined: 92}},
		}
	}
	var many ClientCounts
	for i := range 46 {
		many[i] = 2
	}
	uploads := func(_ *NodeEvidence, s *TrafficSubject) {
		after := counts{Requests: 6, ClientErrors: 6, Blame: map[string]Blame{string(ClientErrors): {Examined: 6}, RejectedKey: {Examined: 6}}}
		s.Groups = []TrafficGroup{{Name: "POST /upload", Before: counts{Requests: 4}, After: after}}
	}
	idleZone := func(r *NodeEvidence, _ *TrafficSubject) {
		r.Subjects = append(r.Subjects, TrafficSubject{Zone: "idle.example", HTTPChanged: true})
	}
	for _, c := range []struct {
		member    Member
		want      string
		tolerable bool
	}{
		{switched(good, unblamed(ClientCounts{92})), "www.example.com: 92 of 160 requests now fail (before: 0 of 300), all from one address", true},
		{switched(good, unblamed(many)), "www.example.com: 92 of 160 requests now fail (before: 0 of 300)", false},
		{switched(good, good, uploads), "www.example.com: POST /upload: 6 of 6 requests now fail (before: 0 of 4)", true},
		{switched(good, counts{Requests: 267, Unaffected: 267}), "example.com: the change affected none of 267 requests", true},
		{switched(good, counts{Requests: 267, Unaffected: 260}), "example.com: the change affected only 7 of 267 requests", true},
		{switched(good, good, idleZone), "idle.example: no requests were seen", true},
		{switched(good, counts{Requests: 3}), "too little traffic evidence (3 requests, 0 queries)", false},
	} {
		a := Assess(Criteria{Margin: 0.01, Final: true}, []Member{c.member})
		if a.Verdict != verdict.Inconclusive || a.Summary != c.want || Tolerable(a) != c.tolerable {
			t.Errorf("got %s, tolerable %t: %s\nwant %s", a.Verdict, Tolerable(a), a.Summary, c.want)
		}
	}
}

func TestHealthyVerdictNamesWhatItDidNotSee(t *testing.T) {
	good := counts{Requests: 300}
	groups := func(_ *NodeEvidence, s *TrafficSubject) {
		s.Groups = []TrafficGroup{
			{Name: "GET /", Before: good, After: good},
			{Name: "GET /.env", Before: counts{Requests: 5, ClientErrors: 5, NotFound: 5}},
			{Name: "POST /upload", Before: counts{Requests: 4}},
			{Name: "PUT /api", Before: counts{Requests: 1}},
		}
	}
	a := Assess(Criteria{Margin: 0.01, Final: true}, []Member{switched(good, good, groups)})
	const want = "no harm found in 300 requests, 0 queries; not yet requested: www.example.com POST /upload and 1 other path group"
	if a.Verdict != verdict.Healthy || a.Summary != want {
		t.Errorf("got %s: %s\nwant %s", a.Verdict, a.Summary, want)
	}
}

func TestRefusalsByAnUnchangedRuleAreNoRise(t *testing.T) {
	for changed, wantRise := range map[uint64]bool{0: false, 2: true} {
		admin := func(_ *NodeEvidence, s *TrafficSubject) {
			s.Groups = []TrafficGroup{{Name: "GET /admin", Before: counts{Requests: 3}, After: counts{Requests: 3, Refused: 2}}}
		}
		after := counts{Requests: 300, Refused: 2}
		if changed > 0 {
			after.Changed = []ChangedDecision{{Signal: Blocked, Cause: "custom rule 1", Count: changed}}
		}
		a := Assess(Criteria{Margin: 0.01}, []Member{switched(counts{Requests: 300, Refused: 2}, after, admin)})
		if (a.Rises != nil) != wantRise {
			t.Errorf("with %d changed decisions, got the rises %q", changed, a.Rises)
		}
	}
}

func TestOnlyFailuresBeyondTheConsentAreReported(t *testing.T) {
	const cause = "custom rule 1"
	blocked := []ChangedDecision{{Signal: Blocked, Cause: cause, Count: 100}}
	for name, c := range map[string]struct {
		accepted ImpactEffect
		after    counts
		wantRise bool
	}{
		"accepted block":   {ImpactEffect{Cause: cause}, counts{Refused: 100, Changed: blocked}, false},
		"much larger":      {ImpactEffect{Cause: cause, Share: 0.01}, counts{Refused: 100, Changed: blocked}, true},
		"another rule":     {ImpactEffect{Cause: "custom rule 2"}, counts{Refused: 100, Changed: blocked}, true},
		"errors beside it": {ImpactEffect{Cause: cause}, counts{Refused: 100, Changed: blocked, ServerErrors: 60}, true},
		"accepted errors":  {ImpactEffect{Cause: BackendCause(ClientErrors, "")}, counts{ClientErrors: 100}, false},
		"other errors":     {ImpactEffect{Cause: BackendCause(ClientErrors, "")}, counts{ServerErrors: 100}, true},
	} {
		c.accepted.Name, c.accepted.Harmful = "www.example.com", true
		c.after.Requests = 300
		consents := map[string]Consent{"example.com": {Predicted: []ImpactEffect{c.accepted}}}
		a := Assess(Criteria{Margin: 0.01, Consents: consents}, []Member{switched(counts{Requests: 300}, c.after)})
		if (a.Rises != nil) != c.wantRise {
			t.Errorf("%s: got the rises %q", name, a.Rises)
		}
	}
}
