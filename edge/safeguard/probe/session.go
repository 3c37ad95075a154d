package probe

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

// session follows one rollout from the vote to the end of its trial or bake.
type session struct {
	m        *Monitor
	rollout  Rollout
	direct   bool // there is no trial to take part in
	resumed  bool // an earlier process began the bake
	limited  bool // the trial has a time limit
	watch    *traffic.Watch
	impact   *Impact
	probes   []*recurring
	probed   chan struct{} // closed when every probe has a result
	stopped  chan struct{}
	stop     func()
	repeater repeater
	// These do not change after planProbes.
	oldOrigins map[string]*oldOrigins // by zone
	oldPages   map[string]pageState   // before the change, by compare.OldOrigin.Key

	// Only run uses these.
	switchedAt  time.Time
	endsBy      time.Time
	warns       bool      // the control plane has raised the period for a warning
	storedEnd   time.Time // endsBy in the bake's file
	stored      bool      // the bake may have a file
	storedDrops int64     // traffic.ListVersion.Drops when that was written
	overload    overload
	marks       [2]map[[2]string]evidence.TrafficCounts // counts at the start of the last two periods
	periods     int
	sentAt      time.Time // of the last report that was delivered
	suspicious  bool      // that report showed a sign of harm
	unsent      *Evidence // a report of a failure, if no report has been delivered since

	mu      sync.Mutex // also guards the results of probes
	terms   Terms
	failure string
	traffic string
}

func newSession(m *Monitor, ro Rollout) *session {
	s := &session{m: m, rollout: ro, probed: make(chan struct{}), stopped: make(chan struct{}), overload: m.newOverload()}
	s.stop = sync.OnceFunc(func() { close(s.stopped) })
	s.repeater.failures, s.repeater.controls = map[failureKey]*risenFailure{}, map[failureKey]*control{}
	s.oldOrigins, s.oldPages = map[string]*oldOrigins{}, map[string]pageState{}
	return s
}

// sessionSlack is how long a session outlasts its rollout if the control plane is unreachable.
const sessionSlack = time.Minute

func (s *session) bakeTime() time.Duration { return time.Duration(s.terms.BakeMS) * time.Millisecond }

func (s *session) run(ctx context.Context) {
	defer s.m.remove(s)
	s.observe(ctx)
	if ctx.Err() != nil { // the node stops, possibly just after the confirmation
		s.store()
		return
	}
	s.forget()
}

// observe probes and reports until the trial or bake is over.
func (s *session) observe(ctx context.Context) {
	var probing sync.WaitGroup
	defer probing.Wait()
	defer s.repeater.work.Wait()
	bake := s.bakeTime()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	end := time.AfterFunc(time.Until(s.endsBy), cancel)
	defer end.Stop()
	probeCtx, stopProbes := context.WithCancel(ctx)
	defer stopProbes()
	for switched := s.watch.Switched; ; {
		phase := s.watch.Phase()
		if phase == traffic.Ended {
			stopProbes()
			s.sendFailure(ctx)
			return
		}
		if phase == traffic.Confirmed && bake == 0 {
			return
		}
		s.store()
		// Continue until this node has left the trial, because the watch is what caps DNS TTLs.
		if done := s.report(ctx); done && s.watch.Phase() != traffic.OnTrial {
			return
		}
		end.Reset(time.Until(s.endsBy)) // the response can change the period
		// Members report at the same moments, so that their counts cover the same period.
		interval := evidence.ReportInterval(s.rollout.Members, phase == traffic.Confirmed)
		if s.midBake() {
			interval *= midBakeSlowdown
		}
		select {
		case <-ctx.Done():
			return
		case <-s.stopped:
			return
		case <-switched:
			switched, s.switchedAt = nil, cmp.Or(s.switchedAt, s.m.c.Now())
			probing.Go(func() { s.runProbes(probeCtx) })
		case <-time.After(time.Until(time.Now().Truncate(interval).Add(interval))):
		}
	}
}

const (
	// earlyBake is how long after the switch a node sends every report.
	earlyBake = time.Minute
	// midBakeSlowdown multiplies the time between two looks at the counts in the middle of a bake.
	midBakeSlowdown = 3
)

// midBake reports whether the bake is neither new nor about to end. The control plane needs current
// reports at its end.
func (s *session) midBake() bool {
	elapsed, bake := s.m.c.Now().Sub(s.switchedAt), s.bakeTime()
	lastReports := 2 * midBakeSlowdown * evidence.ReportInterval(s.rollout.Members, true)
	return s.watch.Phase() == traffic.Confirmed && elapsed > earlyBake && elapsed < bake-lastReports
}

// showsHarm reports whether the node's own evidence has any sign of harm.
func (s *session) showsHarm(e *Evidence) bool {
	criteria := evidence.Criteria{Margin: s.margin(), AcceptImpact: s.terms.AcceptImpact}
	return len(evidence.Assess(criteria, []evidence.Member{{Report: e}}).Findings) > 0
}

// report sends the current evidence and updates the status. It reports whether the rollout is over.
func (s *session) report(ctx context.Context) (done bool) {
	e := s.evidence(ctx)
	// In the middle of a bake, a node that sees no harm only shows that it is still watching.
	midBake, now := s.midBake(), s.m.c.Now()
	suspicious := midBake && s.showsHarm(e)
	if midBake && !suspicious && !s.suspicious && now.Sub(s.sentAt) < evidence.QuietInterval(s.rollout.Members) {
		return false
	}
	terms, sent := s.send(ctx, e)
	if !slices.Equal(terms.Excused, s.terms.Excused) {
		s.watch.Release(func(zone string) bool { return slices.Contains(terms.Excused, "*."+zone) })
	}
	if added := terms.BakeMS - s.terms.BakeMS; added != 0 && !terms.Done {
		s.endsBy = s.endsBy.Add(time.Duration(added) * time.Millisecond)
		s.setWarning(added > 0)
	}
	var failures []string
	harmful := false
	for _, f := range e.Findings {
		// List every failing probe, not only those that have reached failureStreak. Probes that
		// fail for the same reason reach it at slightly different times.
		if !f.Shared && !slices.Contains(terms.Excused, f.Host) {
			failures, harmful = append(failures, f.Message), harmful || f.Verdict == verdict.Harmful
		}
	}
	if sent {
		s.unsent, s.sentAt, s.suspicious = nil, now, suspicious
	} else if harmful {
		s.unsent = e
	}
	if !harmful {
		failures = nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.terms, s.traffic = terms, trafficText(e.Subjects)
	s.failure = cmp.Or(s.failure, clipFailures(strings.Join(failures, "; "), len(failures)))
	return terms.Done
}

func (s *session) setWarning(warns bool) {
	s.warns = warns
	traffic.SetWarning(s.watch, warns)
}

// send sends a report and returns the current terms, or the previous ones if that fails.
func (s *session) send(ctx context.Context, e *Evidence) (_ Terms, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, max(callTimeout, evidence.ReportInterval(s.rollout.Members, false)))
	defer cancel()
	terms, err := s.m.c.Collector.ReportEvidence(ctx, s.rollout.ID, e)
	if err != nil {
		s.m.c.Logger.DebugContext(ctx, "could not report trial evidence; will retry", "rollout", s.rollout.ID, "error", err)
		return s.terms, false
	}
	return terms, true
}

// sendFailure delivers the report for which the node left the trial while the control plane was
// unreachable. It names the zones at fault.
func (s *session) sendFailure(ctx context.Context) {
	for s.unsent != nil {
		if _, ok := s.send(ctx, s.unsent); ok {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-s.stopped:
			return
		case <-time.After(evidence.ReportInterval(s.rollout.Members, false)):
		}
	}
}

func (s *session) margin() float64 { return float64(s.rollout.Margin) / 10_000 }

func trafficText(subjects []evidence.TrafficSubject) string {
	var requests, queries uint64
	for _, s := range subjects {
		if s.Host == "" {
			queries += s.After.Requests
		} else {
			requests += s.After.Requests
		}
	}
	if requests+queries == 0 {
		return ""
	}
	return evidence.TrafficText(requests, queries)
}

func (s *session) evidence(ctx context.Context) *Evidence {
	now := s.m.c.Now()
	subjects, work := s.watch.Subjects(now)
	for _, p := range s.probes {
		if p.onlyWarns && p.kind == "hosts" { // its first visitors cannot stop the change either
			subjects = slices.DeleteFunc(subjects, func(t evidence.TrafficSubject) bool { return t.Host == p.host })
		}
	}
	e := &Evidence{Impact: s.impact, Switched: !s.switchedAt.IsZero()}
	if e.Switched {
		elapsed := now.Sub(s.switchedAt)
		e.ElapsedMS = elapsed.Milliseconds()
		if !s.watch.Introduced(s.m.c.Live()) {
			work = 0 // a later change may be the cause of an overload
		}
		s.overload.baking = s.watch.Phase() == traffic.Confirmed
		e.Findings = append(s.overload.findings(s.m.readLoad(), work), s.probeFindings()...)
		e.Findings = e.Findings[:min(len(e.Findings), evidence.MaxFindings)]
		s.addRecent(subjects, elapsed)
	}
	e.Subjects, e.Omitted = selectSubjects(subjects, s.margin())
	s.addControls(ctx, e.Subjects, now)
	if s.watch.Phase() == traffic.Confirmed {
		s.addOldOrigins(ctx, e, now)
	}
	return e
}

// addRecent sets Recent to the counts since the start of the previous period.
func (s *session) addRecent(subjects []evidence.TrafficSubject, elapsed time.Duration) {
	if period := int(elapsed / evidence.RecentPeriod); period > s.periods {
		s.periods, s.marks[0], s.marks[1] = period, s.marks[1], map[[2]string]evidence.TrafficCounts{}
		for _, subject := range subjects {
			s.marks[1][[2]string{subject.Zone, subject.Host}] = subject.After
		}
	}
	for i := 0; s.marks[0] != nil && i < len(subjects); i++ {
		mark := s.marks[0][[2]string{subjects[i].Zone, subjects[i].Host}]
		subjects[i].Recent = subjects[i].After.Since(&mark)
	}
}

// maxGroupedSubjects is the number of hosts whose path groups are reported.
const maxGroupedSubjects = 100

// selectSubjects returns the subjects that fit in a report: alarming ones, those that the change affects,
// and then the busiest.
func selectSubjects(all []evidence.TrafficSubject, margin float64) (selected []evidence.TrafficSubject, omitted int) {
	slices.SortFunc(all, func(a, b evidence.TrafficSubject) int {
		return cmp.Or(evidence.AffectedFirst(&a, &b), cmp.Compare(b.Before.Requests+b.After.Requests, a.Before.Requests+a.After.Requests),
			cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Host, b.Host))
	})
	var quiet []evidence.TrafficSubject
	for _, s := range all {
		if s.Alarming(margin) {
			selected = append(selected, s)
		} else if len(quiet) < evidence.MaxSubjects {
			quiet = append(quiet, s)
		}
	}
	selected = append(selected, quiet...)[:min(len(all), evidence.MaxSubjects)]
	for i := maxGroupedSubjects; i < len(selected); i++ {
		selected[i].Groups, selected[i].Unrepeatable = nil, nil
	}
	return selected, len(all) - len(selected)
}

func (s *session) status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failure != "" {
		return Status{Failed: true, Detail: s.failure}
	}
	var parts, pending []string
	for _, kind := range []string{"zones", "hosts", "pools", "aliases", "checks", "comparisons"} {
		passed, all := 0, 0
		for _, p := range s.probes {
			if p.kind != kind {
				continue
			}
			switch all++; {
			case p.passed || slices.Contains(s.terms.Excused, p.host):
				passed++
			case p.err != nil && p.onlyWarns:
			case s.limited: // the control plane decides how long to wait for it
			case p.err != nil:
				pending = append(pending, p.err.Error())
			default:
				pending = append(pending, p.name+": no response yet")
			}
		}
		if all > 0 {
			parts = append(parts, fmt.Sprintf("%s %d/%d", kind, passed, all))
		}
	}
	if pending != nil {
		return Status{Detail: clipFailures(strings.Join(pending, "; "), len(pending))}
	}
	if s.traffic != "" {
		parts = append(parts, s.traffic)
	}
	return Status{Converged: true, Detail: cmp.Or(strings.Join(parts, ", "), "nothing to probe: the change affects no zone, host or pool")}
}
