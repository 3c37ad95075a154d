package evidence

import (
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

type counts = TrafficCounts

func switched(before, after counts, change ...func(*NodeEvidence, *TrafficSubject)) Member {
	r := &NodeEvidence{Switched: true, ElapsedMS: 5000, Impact: new(Impact), Subjects: []TrafficSubject{
		{Zone: "example.com", Host: "www.example.com", HTTPChanged: true, TLSChanged: true, Before: before, After: after},
	}}
	for _, f := range change {
		f(r, &r.Subjects[0])
	}
	return Member{Name: "node", Report: r}
}

func failing(n, of uint64) counts { return counts{Requests: of, ServerErrors: n} }

func slow(n, of uint64, steps int) counts {
	c := counts{Requests: of}
	for i := range steps {
		c.Slow[i] = n
	}
	return c
}

func TestAssess(t *testing.T) {
	good := counts{Requests: 1000, Handshakes: 100}
	scanned := counts{Requests: 418, ClientErrors: 45, NotFound: 45}
	one := func(before, after counts, change ...func(*NodeEvidence, *TrafficSubject)) []Member {
		return []Member{switched(before, after, change...)}
	}
	blocked := counts{Requests: 200, Refused: 60, Changed: []ChangedDecision{{Signal: Blocked, Cause: "custom rule 1", Count: 60}}}
	predicts := func(cause string) func(*NodeEvidence, *TrafficSubject) {
		return func(r *NodeEvidence, _ *TrafficSubject) {
			r.Impact.Effects = []ImpactEffect{{Zone: "example.com", Cause: cause, Harmful: true}}
		}
	}
	waiting := func(c counts) Member {
		return switched(good, counts{}, func(r *NodeEvidence, s *TrafficSubject) { r.Switched, s.Waiting = false, c })
	}
	asDNS := func(_ *NodeEvidence, s *TrafficSubject) { s.Host = "" }
	accept := Criteria{AcceptImpact: true}
	for name, c := range map[string]struct {
		criteria Criteria
		members  []Member
		want     string // a verdict, "waiting" or the harmful signal
	}{
		"no traffic":                  {members: one(counts{}, counts{}), want: "inconclusive"},
		"quiet host":                  {members: one(counts{Requests: 4}, counts{Requests: 1}), want: "waiting"},
		"quiet host, out of time":     {Criteria{Final: true}, one(counts{Requests: 4}, counts{Requests: 1}), "inconclusive"},
		"thin outage":                 {members: one(counts{Requests: 4}, failing(3, 4)), want: "waiting"},
		"thin outage, out of time":    {Criteria{Final: true}, one(counts{Requests: 4}, failing(3, 4)), "server_errors"},
		"short history":               {members: one(counts{Requests: 56}, failing(25, 125)), want: "server_errors"},
		"short history, few errors":   {members: one(counts{Requests: 56}, failing(30, 1500)), want: "healthy"},
		"short history on the canary": {members: append(one(counts{Requests: 61}, failing(10, 45)), waiting(good)), want: "server_errors"},
		"one failure on each node":    {members: slices.Repeat(one(good, failing(1, 2)), 20), want: "server_errors"},
		"one node of many":            {members: append(slices.Repeat(one(good, good), 99), switched(good, failing(50, 50))), want: "server_errors"},
		"late report":                 {members: append(one(good, good), Member{Missing: "late", Late: true}), want: "waiting"},
		"older node":                  {members: append(one(good, good), Member{Missing: "old"}), want: "healthy"},
		"cannot be the cause": {
			members: one(good, failing(99, 99), func(_ *NodeEvidence, s *TrafficSubject) { s.HTTPChanged = false }), want: "inconclusive",
		},
		"late outage": {want: "server_errors", members: one(good, failing(300, 1e6), func(r *NodeEvidence, s *TrafficSubject) {
			r.ElapsedMS, s.Recent = time.Hour.Milliseconds(), failing(300, 2000)
		})},
		"404s":                      {members: one(good, counts{Requests: 200, ClientErrors: 80}), want: "client_errors"},
		"other 4xx among scanners":  {Criteria{Final: true}, one(scanned, counts{Requests: 488, ClientErrors: 99, NotFound: 50}), "client_errors"},
		"404s become 403s":          {members: one(scanned, counts{Requests: 488, ClientErrors: 53}), want: "healthy"},
		"5xx during a lull in 404s": {members: one(scanned, counts{Requests: 36, ClientErrors: 1, NotFound: 1, ServerErrors: 4}), want: "waiting"},
		"slight rise":               {members: one(counts{Requests: 60}, failing(1, 29)), want: "waiting"},
		"slight rise, out of time":  {Criteria{Final: true}, one(counts{Requests: 60}, failing(1, 29)), "healthy"},
		"slight rise, after three soaks": {want: "healthy", members: one(counts{Requests: 60}, failing(1, 29), func(r *NodeEvidence, _ *TrafficSubject) {
			r.ElapsedMS = 15_000
		})},
		"404s on a new host": {members: one(counts{}, counts{Requests: 200, ClientErrors: 80}), want: "inconclusive"},
		"origin redirects":   {members: one(good, counts{Requests: 200, Redirects: 200}), want: "origin_redirects"},
		"abandoned":          {members: one(good, counts{Requests: 200, Abandoned: 50}), want: "abandoned"},
		"handshakes":         {members: one(good, counts{Handshakes: 20, HandshakeFailures: 20}), want: "handshake_failures"},
		"much slower":        {members: one(good, slow(200, 200, 3)), want: "latency"},
		"across one step":    {members: one(slow(1000, 1000, 2), slow(200, 200, 3)), want: "healthy"},
		"a few hang":         {members: one(good, slow(60, 1000, 7)), want: "latency"},
		"cold start": {
			members: one(good, slow(40, 40, 3), func(r *NodeEvidence, _ *TrafficSubject) { r.ElapsedMS = 500 }), want: "waiting",
		},
		"repair":                     {members: one(failing(1000, 1000), slow(200, 200, 4)), want: "healthy"},
		"new block":                  {members: one(good, blocked), want: "blocked"},
		"attack on an old rule":      {members: one(good, counts{Requests: 9000, Refused: 8000}), want: "inconclusive"},
		"block of failing requests":  {members: one(counts{Requests: 1000, ClientErrors: 300}, blocked), want: "healthy"},
		"accepted on another node":   {accept, append(one(good, blocked), switched(good, counts{}, predicts("custom rule 1"))), "inconclusive"},
		"another rule was accepted":  {accept, one(good, blocked, predicts("custom rule 2")), "blocked"},
		"only the first stage fails": {members: append(one(good, failing(40, 40)), waiting(counts{Requests: 8})), want: "server_errors"},
		"all stages fail":            {members: append(one(good, failing(40, 80)), waiting(failing(7, 16))), want: "inconclusive"},
		"block looked harmless": {want: "blocked", members: one(good, blocked, func(r *NodeEvidence, _ *TrafficSubject) {
			r.Impact.Effects = []ImpactEffect{{Zone: "example.com", Cause: "custom rule 1"}}
		})},
		"only harmless effects omitted": {accept, one(good, blocked, func(r *NodeEvidence, _ *TrafficSubject) {
			r.Impact.Effects, r.Impact.OmittedEffects = make([]ImpactEffect, MaxEffects), 1
		}), "blocked"},
		"outage after a shared blip": {want: "server_errors", members: one(good, failing(200, 200), func(_ *NodeEvidence, s *TrafficSubject) {
			s.Waiting = failing(60, 400)
		})},
		"failed check during a shared outage": {want: "probe", members: append(one(good, failing(40, 80), func(r *NodeEvidence, _ *TrafficSubject) {
			r.Findings = []HealthFinding{{Verdict: verdict.Harmful, Signal: ProbeFailed, Zone: "example.com"}}
		}), waiting(failing(40, 80)))},
		"reports are lost":                {Criteria{Final: true}, append(one(good, good), Member{Missing: "late", Late: true}), "inconclusive"},
		"rollback to a slow origin":       {Criteria{Rollback: true}, one(good, slow(200, 200, 3)), "healthy"},
		"rollback to a dead origin":       {Criteria{Rollback: true}, one(good, failing(50, 50)), "server_errors"},
		"only queries for an HTTP change": {members: one(counts{}, good, asDNS), want: "inconclusive"},
		"rare name is lost":               {want: "lost_answers", members: one(counts{}, counts{Requests: 1e6, Changed: []ChangedDecision{{Signal: LostAnswers, Cause: "db", Count: 20}}}, asDNS)},
		"zone is not watched":             {Criteria{Watched: func(_, _ string) bool { return false }}, one(good, failing(99, 99)), "inconclusive"},
	} {
		c.criteria.Margin, c.criteria.Soak = 0.01, 5*time.Second
		a := Assess(c.criteria, c.members)
		got := string(a.Verdict)
		if a.Waiting {
			got = "waiting"
		} else if a.Verdict == verdict.Harmful {
			got = string(a.Findings[0].Signal)
		}
		if got != c.want {
			t.Errorf("%s: got %s (%s), want %s", name, got, a.Summary, c.want)
		}
	}
}

func TestMergeImpact(t *testing.T) {
	blocked := ImpactEffect{Kind: KindRequest, Name: "www", Before: "200", After: "blocked", Harmful: true, Samples: 1, Volume: 10}
	busy := &Impact{Nodes: 1, Hosts: map[string]float64{"www": 60}}
	for i := range MaxEffects {
		busy.Effects = append(busy.Effects, ImpactEffect{Name: strconv.Itoa(i), Volume: 1000})
	}
	affected := &Impact{Nodes: 1, Hosts: map[string]float64{"www": 10}, Effects: []ImpactEffect{blocked}}
	got := MergeImpact(busy, affected, affected)
	if want := "www: 25% of requests: 200 → blocked"; got.Harm() != want || got.Nodes != 3 || len(got.Effects) != MaxEffects || got.OmittedEffects != 1 {
		t.Errorf("harm %q, want %q; %d nodes, %d effects, %d omitted", got.Harm(), want, got.Nodes, len(got.Effects), got.OmittedEffects)
	}
}

func TestRefusedRollbackDoesNotBlockOtherZones(t *testing.T) {
	b, expired := &BakeStatus{Rollbacks: []BakeRollback{{Zones: []string{"a", "b"}}}}, errors.New("expired")
	events := []string{b.Attempted(0, 0, expired, true), b.Attempted(1, 0, expired, true), b.Attempted(2, 7, nil, false)}
	if !slices.Equal(events, []string{"", "rollback_failed", "rolled_back"}) || b.State != BakeFailed || b.Rollbacks[2].Zones[0] != "b" {
		t.Errorf("events %q, status %+v", events, b)
	}
}
