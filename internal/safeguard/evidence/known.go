package evidence

import (
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/safeguard/verdict"
)

// A known failure is that of a request which a node knows to have worked, such as one on the zone's list.
// It needs no baseline, so it shows harm on a site that had no recent traffic.

// Signals for responses that have a good status, and that clients cannot use.
const (
	OriginLocation Signal = "origin_location"
	RepeatedCORS   Signal = "repeated_cors"
)

// originFailures describes the known failures that do not come from a decision of the node.
var originFailures = []struct {
	signal          Signal
	phrase, outcome string
}{
	{ServerErrors, "requests returned 5xx", "5xx"},
	{ClientErrors, "requests returned 4xx", "4xx"},
	{OriginRedirects, "requests with credentials were redirected", "redirected by the origin"},
	{OriginLocation, "responses sent the client to an internal address", "Location names an internal address"},
	{RepeatedCORS, "responses had Access-Control-Allow-Origin twice, which browsers reject", "Access-Control-Allow-Origin is repeated"},
}

// Known failures show harm if they are one in knownShare of their path group's requests. Fewer may come
// from old links.
const knownShare = 4

// KnownKey returns the key of a path group's known failures of one kind.
func KnownKey(key string) string { return "known " + key }

// knownFailures returns the known failures of one kind, and reports whether they show harm.
func (g *pooledGroup) knownFailures(key string) (_ verdict.Proportion, harm bool) {
	blame := g.after.Blame[KnownKey(key)]
	all, kept := blame.Clients.Weigh()
	hitsSeveralClients := kept > 0
	isCommon := knownShare*all >= g.after.Requests
	return verdict.Proportion{Failed: all, Total: max(all, g.after.Requests)}, hitsSeveralClients && isCommon
}

// knownFindings returns a finding for each kind of known failure in each path group of a host.
func (a *assessor) knownFindings(s *pooled) (found []HealthFinding) {
	if a.Rollback || !s.HTTPChanged {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(s.groups)) {
		found = append(found, a.knownOriginFailures(s, name)...)
		found = append(found, a.knownRefusals(s, name)...)
	}
	return found
}

func (a *assessor) knownOriginFailures(s *pooled, group string) (found []HealthFinding) {
	g := s.groups[group]
	for _, kind := range originFailures {
		failures, harm := g.knownFailures(string(kind.signal))
		// The rates decide for a group that has always had such failures.
		isUsual := kind.signal == ClientErrors && g.before.ClientErrors > 0
		if !harm || isUsual {
			continue
		}
		key := KnownKey(string(kind.signal))
		blame := g.after.Blame[key]
		f := HealthFinding{Verdict: verdict.Harmful, Signal: kind.signal, Zone: s.Zone, Host: s.Host, Trial: failures}
		ofHost := verdict.Proportion{Failed: failures.Failed, Total: s.After.Requests}
		e := newEffect(&f, FindingID(s.Zone, s.Host, kind.signal, group), ofHost.Rate(), &blame.Clients, g.courses[key].example)
		e.Before, e.After, e.Cause = "succeeded", kind.outcome, BackendCause(kind.signal, group)
		e.Accept = AcceptanceOf(e)
		f.Effect = e
		if a.acceptsRise(&f) {
			continue
		}
		f.Message = fmt.Sprintf("%s: %s: %s %s (before: such requests worked)", s.Host, group, share(failures), kind.phrase)
		a.confirmKnown(&f, g, key)
		found = append(found, f)
	}
	return found
}

// knownRefusals leaves out the rules that replay has seen at work, because those were asked about.
func (a *assessor) knownRefusals(s *pooled, group string) (found []HealthFinding) {
	if a.AcceptDecisions || a.expected[[2]string{s.Zone, ""}] {
		return nil
	}
	g := s.groups[group]
	for _, d := range s.After.Changed {
		key := DecisionKey(d.Signal, d.Cause)
		failures, harm := g.knownFailures(key)
		isRefusal := d.Signal == Blocked || d.Signal == RateLimited
		wasPredicted := a.expected[[2]string{s.Zone, d.Cause}] || a.predicted(s.Zone, s.Host, d.Cause).found
		if !harm || !isRefusal || wasPredicted {
			continue
		}
		d.Blame = g.after.Blame[KnownKey(key)]
		e := s.decisionEffect(&d, verdict.Proportion{Failed: failures.Failed, Total: s.After.Requests})
		e.Example = g.courses[KnownKey(key)].example
		if a.accepts(e) {
			continue
		}
		f := HealthFinding{Verdict: verdict.Harmful, Signal: d.Signal, Zone: s.Zone, Host: s.Host, Trial: failures, Effect: e}
		f.Message = fmt.Sprintf("%s: %s: %s %s (%s)", s.Host, group, share(failures), decisionPhrases[d.Signal].finding, d.Cause)
		a.confirmKnown(&f, g, KnownKey(key))
		found = append(found, f)
	}
	return found
}

func (a *assessor) confirmKnown(f *HealthFinding, g *pooledGroup, key string) {
	course, blame := g.courses[key], g.after.Blame[key]
	a.confirm(f, course, course.lasting(&blame.Clients).Failed > 0)
}

// knownRises returns the known failures that a node should repeat with the previous configuration.
func knownRises(s *TrafficSubject) (all []Rise) {
	for _, signal := range [...]Signal{ServerErrors, ClientErrors, OriginRedirects} {
		key := KnownKey(string(signal))
		for _, g := range s.Groups {
			if _, failed := g.Trends[key]; failed && knownShare*g.After.Blame[key].Examined >= g.After.Requests {
				all = append(all, Rise{g.Name, key, signal, 0})
			}
		}
	}
	return all
}
