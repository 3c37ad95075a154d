package evidence

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

// This file evaluates each kind of request separately, to find failures that are too small a part
// of a host's traffic to stand out there.

const (
	// MaxGroups limits the kinds of request of a host.
	MaxGroups = 48
	// undoShare is verdict.Test.Share for an undo. Fewer failures may come from old links.
	undoShare = 0.2
)

// TrafficGroup holds the counts of one kind of request.
type TrafficGroup struct {
	Name    string `json:"name"` // such as "POST /checkout"
	Variant string `json:"variant,omitempty" doc:"anonymous, cookie or token, followed by websocket for a handshake."`
	// Before holds the usual outcomes. Its Blame counts the unusable responses among them as Examined.
	Before TrafficCounts    `json:"before,omitzero"`
	After  TrafficCounts    `json:"after,omitzero"`
	Trends map[string]Trend `json:"trends,omitempty"`
}

// pooledGroup is a kind of request with the counts of all nodes.
type pooledGroup struct {
	name, variant string
	before, after TrafficCounts
	courses       courses
}

func (s *pooled) addGroups(groups []TrafficGroup, m *Member) {
	for _, g := range limit(groups, MaxGroups) {
		s.addGroup(&g, m)
	}
}

func (s *pooled) addGroup(g *TrafficGroup, m *Member) {
	i, found := slices.BinarySearchFunc(s.groups, g, func(p *pooledGroup, g *TrafficGroup) int {
		return cmp.Or(cmp.Compare(p.name, g.Name), cmp.Compare(p.variant, g.Variant))
	})
	if !found {
		s.groups = slices.Insert(s.groups, i, &pooledGroup{name: g.Name, variant: g.Variant, courses: courses{}})
	}
	p := s.groups[i]
	p.before.Add(&g.Before)
	if m.Report.Switched {
		p.after.Add(&g.After)
		p.courses.add(g.Trends, m.ReportedAt)
	}
}

// failures returns the failures under a key that are evidence, among all requests since the change.
func (g *pooledGroup) failures(key string) verdict.Proportion {
	blame := g.after.Blame[key]
	return blame.weigh(verdict.Proportion{Total: g.after.Requests})
}

// usual returns the failures of a kind before the change.
func (m *measure) usual(before *TrafficCounts) verdict.Proportion {
	if m.unusable {
		return verdict.Proportion{Failed: before.Blame[m.key].Examined, Total: before.Requests}
	}
	return m.of(before)
}

// groupFinding returns a finding about the kind's counts, without a verdict.
func (s *pooled) groupFinding(m *measure, g *pooledGroup) HealthFinding {
	f := HealthFinding{Signal: m.signal, Zone: s.Zone, Host: s.Host, Baseline: m.usual(&g.before), Trial: g.failures(m.key)}
	f.Effect = m.effect(&f, &g.after, g.name, g.courses[m.key].example, verdict.Proportion{Failed: f.Trial.Failed, Total: s.After.Requests}.Rate())
	return f
}

// attribute returns a kind of the path group that has most of a host's failures, or nil. It reports
// whether most of them are in groups for which they are accepted.
func (a *assessor) attribute(s *pooled, m *measure) (main *pooledGroup, accepted bool) {
	if !m.byGroup {
		return nil, false
	}
	all, consented := m.lenient().of(&s.After).Failed, uint64(0)
	byName := map[string]uint64{}
	for _, g := range s.groups {
		failed := m.lenient().of(&g.after).Failed
		if failed == 0 {
			continue
		}
		byName[g.name] += failed
		if 3*byName[g.name] > 2*all && main == nil {
			main = g
		}
		if _, consents := a.Consents[s.Zone]; consents && a.accepts(s.groupFinding(m, g).Effect) {
			consented += failed
		}
	}
	return main, 2*consented > all
}

// testOfKinds adapts a test of hosts to one of their kinds. It allows for a fixed number of kinds, so that
// requests of one kind do not change the verdict on another.
func testOfKinds(t verdict.Test) verdict.Test {
	// The baseline of a kind is small, so even 5xx needs the wider margin.
	t.Margin, t.Subjects = max(t.Margin, clientMargin), max(t.Subjects, 1)*MaxGroups
	return t
}

// testOf returns the test for the failures of a kind since the change.
func (a *assessor) testOf(g *pooledGroup, key string) verdict.Test {
	t := testOfKinds(a.test)
	// A few failures are enough only if they are of distinct clients.
	if g.after.Blame[key].Crowded == 0 && !a.Rollback {
		t.Share = undoShare
	}
	return t
}

// compareGroups returns a finding for each kind that used to work, and now fails in the way of m.
func (a *assessor) compareGroups(s *pooled, m *measure) (found []HealthFinding) {
	for _, g := range s.groups {
		blame, course := g.after.Blame[m.key], g.courses[m.key]
		if blame.Clients == (ClientCounts{}) {
			continue
		}
		t, f, level := a.testOf(g, m.key), s.groupFinding(m, g), verdict.None
		if g.before.Requests > g.before.failures() {
			level = t.Failing(f.Baseline, f.Trial)
		}
		// An origin that restarts fails everything at once. Other faults can hit only some steps of a task.
		course.inBursts = m.signal != ServerErrors && m.signal != Abandoned
		if !course.inBursts {
			course = course.apartFrom(s.courses[m.key])
		}
		// Failures that start late are lost in the totals. Compare their run with all before it.
		run := course.lasting(&blame.Clients)
		earlier := verdict.Proportion{
			Failed: f.Baseline.Failed + minus(f.Trial.Failed, run.Failed), Total: f.Baseline.Total + minus(f.Trial.Total, run.Total),
		}
		if level < verdict.Clear && earlier.Total > earlier.Failed && testOfKinds(a.recentTest()).Failing(earlier, run) == verdict.Clear {
			level, f.Baseline, f.Trial = verdict.Clear, earlier, run
		}
		if level == verdict.None || a.acceptsRise(&f) {
			continue
		}
		f.Verdict = a.verdictOf(level)
		f.Message = fmt.Sprintf("%s: %s: %s %s (before: %s)", s.Host, g.name, share(f.Trial), m.phrase, share(f.Baseline))
		a.confirm(&f, course, t.Failing(f.Baseline, run) >= verdict.Likely)
		found = append(found, f)
	}
	return found
}

// compareRefusals is like compareGroups for a new block or rate limit. It leaves out a rule that replay
// has seen at work, because its author was asked about that.
func (a *assessor) compareRefusals(s *pooled, d ChangedDecision) (found []HealthFinding) {
	isRefusal := d.Signal == Blocked || d.Signal == RateLimited
	if !isRefusal || a.expected[[2]string{s.Zone, d.Cause}] || a.predicted(s.Zone, s.Host, d.Cause).found {
		return nil
	}
	key := DecisionKey(d.Signal, d.Cause)
	never := verdict.Proportion{}.PresumeHealthy() // the previous configuration would have refused none
	for _, g := range s.groups {
		failures, course := g.failures(key), g.courses[key]
		d.Blame = g.after.Blame[key]
		if d.Blame.Crowded > 0 || a.testOf(g, key).Failing(never, failures) < verdict.Clear {
			continue
		}
		e := s.decisionEffect(&d, verdict.Proportion{Failed: failures.Failed, Total: s.After.Requests})
		e.Example = course.example
		if a.accepts(e) {
			continue
		}
		f := HealthFinding{Verdict: verdict.Harmful, Signal: d.Signal, Zone: s.Zone, Host: s.Host, Trial: failures, Effect: e}
		f.Message = fmt.Sprintf("%s: %s: %s %s (%s)", s.Host, g.name, share(failures), decisionPhrases[d.Signal].finding, d.Cause)
		a.confirm(&f, course, course.lasting(&d.Blame.Clients).Failed > 0)
		found = append(found, f)
	}
	return found
}
