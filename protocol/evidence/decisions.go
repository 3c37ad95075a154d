package evidence

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

// decisionPhrases describes the signals of a ChangedDecision that can be harm.
var decisionPhrases = map[Signal]struct{ finding, outcome string }{
	Blocked:     {"requests are newly blocked", "blocked"},
	RateLimited: {"requests are newly rate limited", "rate limited"},
	Redirected:  {"requests are newly redirected", "redirected"},
	Unserved:    {"requests are no longer served", "not served"},
	LostAnswers: {"queries lost their answer", "no answer"},
}

// unexpected holds the changed decisions of one signal for which there is no consent.
type unexpected struct {
	verdict.Proportion
	blame  Blame
	cause  string        // the most frequent one
	effect *ImpactEffect // of that cause
}

func (a *assessor) evaluateDecisions(s *pooled, signal Signal) {
	u := a.unexpected(s, signal, &s.After)
	level := compareDecisions(a.test, signal, u.Proportion, &s.own, &s.After)
	if recent := a.unexpected(s, signal, &s.Recent); level < verdict.Clear &&
		compareDecisions(a.recentTest(), signal, recent.Proportion, &s.own, &s.Recent) == verdict.Clear {
		level, u = verdict.Clear, recent
	}
	if level == verdict.None {
		return
	}
	f := HealthFinding{
		Verdict: a.verdictOf(level), Signal: signal, Zone: s.Zone, Host: s.Host,
		Baseline: verdict.Proportion{Total: u.Total}, Trial: u.Proportion, Effect: u.effect,
	}
	f.Message = fmt.Sprintf("%s: %s %s (%s)", cmp.Or(s.Host, s.Zone), share(f.Trial), decisionPhrases[signal].finding, u.cause)
	course := s.courses[DecisionKey(signal, u.cause)]
	a.confirm(&f, course, fromOlderNodes(u.Failed, &u.blame) || course.lasting(&u.blame.Clients).Rate() > a.Margin)
	a.out.Findings = append(a.out.Findings, f)
}

func (a *assessor) unexpected(s *pooled, signal Signal, c *TrafficCounts) (u unexpected) {
	var count, most uint64
	for _, d := range c.Changed {
		if key := [2]string{s.Zone, d.Cause}; d.Signal != signal || a.expected[key] || signal == Redirected && a.followed[key] {
			continue
		}
		p := a.predicted(s.Zone, s.Host, d.Cause)
		if p.found && !p.accepted { // the preview saw only clients that do not matter
			d.Blame.Clients = d.Returning
		}
		own := d.Blame.weigh(verdict.Proportion{Failed: d.Count, Total: c.Requests})
		e := s.decisionEffect(&d, own)
		if p.explains(signal, e) || a.accepts(e) {
			continue
		}
		u.blame.combine(&d.Blame, plus)
		if count += d.Count; u.effect == nil || own.Failed > most {
			most, u.cause, u.effect = own.Failed, d.Cause, e
		}
	}
	u.Proportion = u.blame.weigh(verdict.Proportion{Failed: count, Total: c.Requests})
	return u
}

// explains reports whether e is what the rule was published for.
func (p prediction) explains(signal Signal, e *ImpactEffect) bool {
	switch {
	case !p.found:
		return false
	case p.accepted:
		return e.Share <= MuchLarger*p.share || e.Clients > 0 && e.Clients <= FewClients
	case signal == Redirected: // the preview has followed it
		return true
	}
	return signal != LostAnswers && signal != RateLimited && e.Share <= p.share
}

func (s *pooled) decisionEffect(d *ChangedDecision, p verdict.Proportion) *ImpactEffect {
	id := EffectID(s.Zone, s.Host, string(d.Signal), "", d.Cause)
	f := &HealthFinding{Zone: s.Zone, Host: s.Host, Trial: p}
	e := newEffect(f, id, p.Rate(), &d.Blame.Clients, s.courses[DecisionKey(d.Signal, d.Cause)].example)
	e.Before, e.After, e.Cause = "served", decisionPhrases[d.Signal].outcome, d.Cause
	switch d.Signal {
	case LostAnswers:
		e.Kind, e.Type, e.Before, e.Share = KindQuery, "DNS", "answered", 0
		if e.Cause = ""; within(d.Cause, s.Zone) { // otherwise it is another zone's alias
			e.Name, e.Cause = d.Cause, d.Cause
		}
	case Unserved:
	default:
		e.After += " by " + d.Cause
	}
	e.Accept = AcceptanceOf(e)
	return e
}

func within(name, zone string) bool { return name == zone || strings.HasSuffix(name, "."+zone) }

// compareDecisions returns the strength of the evidence that changed decisions are harmful. It
// compares them with zero in the same traffic, because the previous configuration would have made
// none of them.
func compareDecisions(t verdict.Test, signal Signal, changed verdict.Proportion, baseline, trial *TrafficCounts) verdict.Level {
	before := verdict.Proportion{Failed: baseline.failures(), Total: baseline.Requests}
	after := verdict.Proportion{Failed: trial.failures(), Total: trial.Requests}
	switch n := changed.Failed; signal {
	case LostAnswers:
		// Every query for the affected names fails, however busy the rest of the zone is.
		return t.Compare(verdict.Proportion{Total: n}, verdict.Proportion{Failed: n, Total: n})
	case Redirected:
		t.Margin = max(t.Margin, RedirectMargin)
		before.Failed += baseline.Redirects
		after.Failed += trial.Redirects
	}
	// Also require total failures to rise. Blocking requests that the origin already rejected does
	// not raise them.
	return min(t.Compare(verdict.Proportion{Total: changed.Total}, changed), t.Failing(before, after))
}
