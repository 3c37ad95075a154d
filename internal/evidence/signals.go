package evidence

import (
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/internal/verdict"
)

// Minimum margins for the signals that fluctuate with client behaviour. A smaller rise does not
// count as harm.
const (
	clientMargin   = 0.05 // 4xx responses, redirects by the origin and handshakes
	latencyMargin  = 0.10 // latency below hangingStep
	hangingStep    = 5    // 1.6 s
	RedirectMargin = 0.5  // moving some pages is routine, redirecting most requests is not
)

const (
	// minBaseline is the baseline size needed to evaluate any signal other than ServerErrors. Those
	// signals are normal for some sites.
	minBaseline = 3
	// warmUp is the time in which new connections and cold caches may explain higher latency.
	warmUp = 3 * time.Second
)

// measure is a signal that is compared with a baseline.
type measure struct {
	signal Signal
	step   int // for Latency
	// exceptNotFound leaves out missing pages, so that scanners cannot mask other client errors.
	exceptNotFound bool
	margin         float64
	phrase         string
}

var measures = func() []measure {
	all := []measure{
		{signal: ServerErrors, phrase: "requests returned 5xx"},
		{signal: Abandoned, phrase: "requests were abandoned by the client"},
		{signal: ClientErrors, margin: clientMargin, phrase: "requests returned 4xx"},
		{signal: ClientErrors, exceptNotFound: true, margin: clientMargin, phrase: "requests returned 4xx other than 404 and 410"},
		{signal: OriginRedirects, margin: clientMargin, phrase: "requests were redirected"},
		{signal: HandshakeFailures, margin: clientMargin, phrase: "TLS handshakes failed"},
	}
	for step := LatencySteps - 1; step > 0; step-- {
		m := measure{signal: Latency, step: step, phrase: fmt.Sprintf("requests waited over %s", LatencyStep(step))}
		if step < hangingStep {
			m.margin = latencyMargin
		}
		all = append(all, m)
	}
	return all
}()

// decisionPhrases describes the signals of a ChangedDecision that can be harm.
var decisionPhrases = map[Signal]string{
	Blocked:     "requests are newly blocked",
	RateLimited: "requests are newly rate limited",
	Redirected:  "requests are newly redirected",
	Unserved:    "requests are no longer served",
	LostAnswers: "queries lost their answer",
}

func (m *measure) of(c *TrafficCounts) verdict.Proportion {
	p := verdict.Proportion{Total: c.Requests}
	switch m.signal {
	case ServerErrors:
		p.Failed = c.ServerErrors
	case Abandoned:
		p.Failed = c.Abandoned
	case ClientErrors:
		if p.Failed = c.ClientErrors; m.exceptNotFound {
			p.Failed -= min(c.NotFound, p.Failed)
		}
	case Latency:
		p.Failed = c.Slow[m.step]
	case HandshakeFailures:
		p.Failed, p.Total = c.HandshakeFailures, c.Handshakes
	case OriginRedirects:
		p.Failed = c.Redirects
		for _, d := range c.Changed {
			if d.Signal == Redirected || d.Signal == Upgraded {
				p.Failed -= min(d.Count, p.Failed)
			}
		}
	}
	return p
}

// compare returns the strength of the evidence that the signal rose from baseline to trial.
func (m *measure) compare(t verdict.Test, baseline, trial *TrafficCounts) verdict.Level {
	after := m.of(trial)
	if after.Failed == 0 {
		return verdict.None
	}
	before := m.of(baseline)
	if m.signal != ServerErrors && before.Total < minBaseline {
		return verdict.None
	}
	if m.signal == Latency {
		before.Failed = baseline.Slow[m.step-1] // only more than a doubling counts
	}
	t.Margin = max(t.Margin, m.margin)
	level := t.Compare(before.PresumeHealthy(), after)
	if level == verdict.None || m.signal == HandshakeFailures {
		return level
	}
	// A change that fixes a site turns fast failures into ordinary responses, some of which are
	// slow or fail in other ways. That is not harm. Add each outcome whose rate has halved to the
	// signal, and require the sum to rise too.
	var redirects [2]uint64
	if m.signal == Latency { // a redirect is fast too, but it is not a failure
		redirects = [2]uint64{baseline.Redirects, trial.Redirects}
	}
	var notFound [2]uint64
	if m.exceptNotFound {
		notFound = [2]uint64{baseline.NotFound, trial.NotFound}
	}
	for _, n := range [][2]uint64{
		{baseline.ServerErrors, trial.ServerErrors},
		{baseline.ClientErrors, trial.ClientErrors},
		{baseline.Abandoned, trial.Abandoned},
		{baseline.Refused, trial.Refused},
		redirects,
		notFound,
	} {
		halved := 2*float64(n[1])*float64(before.Total) < float64(n[0])*float64(after.Total)
		if halved && t.Sensitive { // in a few requests, a count often halves by chance
			was, now := verdict.Proportion{Failed: n[0], Total: before.Total}, verdict.Proportion{Failed: n[1], Total: after.Total}
			halved = verdict.Test{}.Compare(now, was) >= verdict.Likely
		}
		if halved {
			before.Failed += n[0]
			after.Failed += n[1]
		}
	}
	return min(level, t.Compare(before.PresumeHealthy(), after))
}

// compareDecisions returns the strength of the evidence that n changed decisions are harmful. It
// compares them with zero in the same traffic, because the previous configuration would have made
// none of them.
func compareDecisions(t verdict.Test, signal Signal, n uint64, baseline, trial *TrafficCounts) verdict.Level {
	changed := verdict.Proportion{Failed: n, Total: trial.Requests}
	before := verdict.Proportion{Failed: baseline.failures(), Total: baseline.Requests}
	after := verdict.Proportion{Failed: trial.failures(), Total: trial.Requests}
	switch signal {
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
	return min(t.Compare(verdict.Proportion{Total: trial.Requests}, changed), t.Compare(before.PresumeHealthy(), after))
}

// Alarming reports whether one node's counts suggest harm. If a node has more than MaxSubjects
// subjects, it reports the alarming ones first.
func (s *TrafficSubject) Alarming(margin float64) bool {
	for i := range measures {
		m, t := &measures[i], verdict.Test{Margin: margin}
		if m.compare(t, &s.Before, &s.After) >= verdict.Likely || m.compare(t, &s.Before, &s.Recent) >= verdict.Likely {
			return true
		}
	}
	return len(s.After.Changed) > 0
}
