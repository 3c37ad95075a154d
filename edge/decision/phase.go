package decision

import (
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/zone"
)

// The phases in execution order, and two positions in that order.
var (
	phases        = zone.Phases()
	cachePhase    = slices.Index(phases, zone.PhaseCache)
	responsePhase = slices.Index(phases, zone.PhaseTransformResponse)
)

// phaseSet is a bit set of positions in phases.
type phaseSet uint16

func (s *phaseSet) add(p zone.Phase)      { *s |= phaseBit(p) }
func (s *phaseSet) has(p zone.Phase) bool { return *s != 0 && *s&phaseBit(p) != 0 }

// phaseBit maps unknown phases to the lowest bit.
func phaseBit(p zone.Phase) phaseSet { return 1 << (slices.Index(phases, p) + 1) }

// selectBackend runs the cache, origin and function phases. All three precede the cache lookup, so
// that an object is served only to requests routed to the same pool or function.
func (d *Decision) selectBackend(z *edge.Zone, r *Request, o Observer) {
	for _, phase := range phases[cachePhase:responsePhase] {
		d.run(phase, z, r, r.Header, o)
	}
	policy := &d.Cache.Policy
	if d.Function == "" {
		policy.Pool = d.Pool
		return
	}
	policy.Function = d.Function
	if f := z.Functions[d.Function]; f != nil {
		policy.Program = f.Identity()
	}
}

// run applies the matching rules of one phase. Header actions modify h.
func (d *Decision) run(phase zone.Phase, z *edge.Zone, r *Request, h http.Header, o Observer) {
	if d.Skipped(phase) {
		return
	}
	for rule := range z.Rules.Matching(phase, &r.Request) {
		if o != nil {
			o.Matched(rule)
		}
		if d.apply(z, rule, r, h, o); d.Ended(phase) || d.Skipped(phase) {
			break
		}
	}
}

// apply performs the action of a matching rule.
func (d *Decision) apply(z *edge.Zone, rule *rules.Rule, r *Request, h http.Header, o Observer) {
	p := &rule.Parameters
	switch rule.Action {
	case zone.ActionAllow:
		d.ended.add(rule.Phase)
	case zone.ActionSkip:
		if len(p.Phases) == 0 {
			d.skipped.add(rule.Phase)
		}
		for _, phase := range p.Phases {
			d.skipped.add(phase)
		}
	case zone.ActionRedirect:
		d.redirect(rule, r)
	case zone.ActionBlock:
		d.respond(Block, rule)
	case zone.ActionRateLimit:
		if o == nil {
			break
		}
		if d.RetryAfter = o.RateLimit(rule); d.RetryAfter > 0 {
			d.respond(RateLimited, rule)
		}
	case zone.ActionRewrite:
		d.rewrite(z, rule, r)
	case zone.ActionForwardAuth:
		d.requireAuth(rule)
	case zone.ActionSetHeader, zone.ActionRemoveHeader:
		d.changeHeader(rule, r, h)
	case zone.ActionCache:
		d.Cache.Policy.Apply(p)
	case zone.ActionRoute:
		d.Pool = p.Pool
		d.ended.add(rule.Phase)
	case zone.ActionFunction:
		d.Function = p.Function
		d.ended.add(rule.Phase)
	}
}

func (d *Decision) respond(outcome Outcome, rule *rules.Rule) {
	d.Outcome, d.Rule = outcome, rule
	d.Status = rule.Parameters.Effective(rule.Action, rule.Phase).Status
}
