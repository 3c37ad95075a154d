package evidence

import "github.com/guardyn-edge/guardyn/protocol/verdict"

// withoutAccepted returns a copy of a host's counts in which the accepted failures count as successes. It
// leaves out the refusals that the previous version makes too, which a baseline from before their rule lacks.
//
// Suppose that the author accepts a password on /admin. Of 100 requests, it refuses 40, and 10 others get
// 502. The copy has 10 failures in 100 requests.
func (a *assessor) withoutAccepted(s *pooled) *pooled {
	rest := *s
	rest.own = withoutUsualRefusals(s.own, &s.own)
	rest.Before = withoutUsualRefusals(s.Before, &s.Before)
	rest.After = a.withoutAcceptedRefusals(s, s.After)
	rest.After = withoutUsualRefusals(rest.After, &rest.After)
	rest.Recent = a.withoutAcceptedRefusals(s, s.Recent)
	rest.Recent = withoutUsualRefusals(rest.Recent, &rest.Recent)
	rest.groups = nil
	for _, g := range s.groups {
		rest.groups = append(rest.groups, new(*g))
	}
	for _, signal := range []Signal{ClientErrors, ServerErrors} {
		var accepted uint64
		for _, g := range rest.groups {
			if n := g.after.errorsOf(signal); a.acceptsErrors(s, signal, g.name, *n) {
				accepted += *n
				*n = 0
			}
		}
		if all := *s.After.errorsOf(signal); a.acceptsErrors(s, signal, "", all) {
			accepted = all
		}
		for _, n := range []*uint64{rest.After.errorsOf(signal), rest.Recent.errorsOf(signal)} {
			*n = minus(*n, accepted)
		}
	}
	return &rest
}

func (a *assessor) withoutAcceptedRefusals(s *pooled, c TrafficCounts) TrafficCounts {
	changed := c.Changed
	c.Changed = nil
	for _, d := range changed {
		refuses := d.Signal == Blocked || d.Signal == RateLimited || d.Signal == Unserved
		p := a.predicted(s.Zone, s.Host, d.Cause)
		e := s.decisionEffect(&d, verdict.Proportion{Failed: d.Count, Total: c.Requests})
		isAccepted := (p.accepted && p.explains(d.Signal, e)) || a.accepts(e)
		if refuses && isAccepted {
			c.Refused = minus(c.Refused, d.Count)
		} else {
			c.Changed = append(c.Changed, d)
		}
	}
	return c
}

// acceptsErrors reports whether the author has accepted n errors from the backend of a path group, or
// of the whole host if group is empty.
func (a *assessor) acceptsErrors(s *pooled, signal Signal, group string, n uint64) bool {
	e := &ImpactEffect{
		ID: FindingID(s.Zone, s.Host, signal, group), Kind: KindRequest, Zone: s.Zone, Name: s.Host,
		Cause: BackendCause(signal, group), Share: verdict.Proportion{Failed: n, Total: s.After.Requests}.Rate(),
	}
	return a.acceptsRise(&HealthFinding{Zone: s.Zone, Host: s.Host, Signal: signal, Effect: e})
}

// errorsOf returns the counter of ClientErrors or ServerErrors.
func (c *TrafficCounts) errorsOf(signal Signal) *uint64 {
	if signal == ClientErrors {
		return &c.ClientErrors
	}
	return &c.ServerErrors
}
