package evidence

import (
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/safeguard/verdict"
)

// MaxGroups limits the path groups of a host.
const MaxGroups = 32

// TrafficGroup holds the counts of the requests with one method and path group.
type TrafficGroup struct {
	Name string `json:"name"` // such as "POST /checkout"
	// Before counts the node's samples from before the vote.
	Before TrafficCounts    `json:"before,omitzero"`
	After  TrafficCounts    `json:"after,omitzero"`
	Trends map[string]Trend `json:"trends,omitempty"`
}

// pooledGroup is a group with the counts of all nodes.
type pooledGroup struct {
	before, after TrafficCounts
	courses       courses
}

func (s *pooled) addGroups(groups []TrafficGroup, m *Member) {
	for _, g := range limit(groups, MaxGroups) {
		p := s.groups[g.Name]
		if p == nil {
			p = &pooledGroup{courses: courses{}}
			s.groups[g.Name] = p
		}
		p.before.Add(&g.Before)
		if m.Report.Switched {
			p.after.Add(&g.After)
			p.courses.add(g.Trends, m.ReportedAt)
		}
	}
}

// groupFinding returns a finding about the group's counts, without a verdict.
func (s *pooled) groupFinding(m *measure, name string) HealthFinding {
	g := s.groups[name]
	f := HealthFinding{Signal: m.signal, Zone: s.Zone, Host: s.Host, Baseline: m.of(&g.before), Trial: m.of(&g.after)}
	f.Effect = m.effect(&f, &g.after, name, g.courses[m.key].example, verdict.Proportion{Failed: f.Trial.Failed, Total: s.After.Requests}.Rate())
	return f
}

// attribute returns the group that has most of a host's failures, if any, and reports whether most
// of them are in groups for which they are accepted.
func (a *assessor) attribute(s *pooled, m *measure) (main string, accepted bool) {
	if !m.byGroup {
		return "", false
	}
	all, consented := m.lenient().of(&s.After).Failed, uint64(0)
	for name, g := range s.groups {
		failed := m.lenient().of(&g.after).Failed
		if 3*failed > 2*all {
			main = name
		}
		if _, consents := a.Consents[s.Zone]; consents && failed > 0 && a.accepts(s.groupFinding(m, name).Effect) {
			consented += failed
		}
	}
	return main, 2*consented > all
}

// compareGroups finds failures that are too small a part of a host's traffic to stand out there.
func (a *assessor) compareGroups(s *pooled, m *measure) (found []HealthFinding) {
	t, recent := a.test, a.recentTest()
	// The baseline of a group is small, so even 5xx needs the wider margin.
	t.Margin, t.Subjects = max(t.Margin, clientMargin), max(t.Subjects, 1)*len(s.groups)
	recent.Margin, recent.Subjects = t.Margin, t.Subjects
	for _, name := range slices.Sorted(maps.Keys(s.groups)) {
		g := s.groups[name]
		blame, course := g.after.Blame[m.key], g.courses[m.key]
		if blame.Clients == (ClientCounts{}) {
			continue
		}
		baseline, trial, level := m.of(&g.before), m.of(&g.after), verdict.None
		if baseline.Total > baseline.Failed {
			level = t.Compare(baseline.PresumeHealthy(), trial)
		}
		// A group is too quiet for recent periods. Compare its run of failures with all before it.
		run := course.apartFrom(s.courses[m.key]).lasting(&blame.Clients)
		earlier := verdict.Proportion{
			Failed: baseline.Failed + minus(trial.Failed, run.Failed), Total: baseline.Total + minus(trial.Total, run.Total),
		}
		if level < verdict.Clear && earlier.Total > earlier.Failed && recent.Compare(earlier.PresumeHealthy(), run) == verdict.Clear {
			level, baseline, trial = verdict.Clear, earlier, run
		}
		if level == verdict.None {
			continue
		}
		f := s.groupFinding(m, name)
		if f.Baseline, f.Trial = baseline, trial; a.acceptsRise(&f) {
			continue
		}
		f.Verdict = a.verdictOf(level)
		f.Message = fmt.Sprintf("%s: %s: %s %s (before: %s)", s.Host, name, share(f.Trial), m.phrase, share(f.Baseline))
		a.confirm(&f, course, t.Compare(f.Baseline.PresumeHealthy(), run) >= verdict.Likely)
		found = append(found, f)
	}
	return found
}
