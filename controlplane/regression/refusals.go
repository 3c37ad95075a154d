package regression

import (
	"context"
	"strings"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/guards"
)

// A refusal says what it means for a zone's health that requests are turned away. The most urgent is first.
type refusal int

const (
	noRule refusal = iota // the requests fail for another reason
	// A rule refuses the front page, or clients that used to be served.
	ofVisitors
	// A rule admits only some addresses, or refuses only strangers. The zone is not failing.
	likelyIntended
)

// refusalOf classifies a regression by the live rule that it names, if any.
func (s *Regressions) refusalOf(ctx context.Context, id zone.ID, r *problem.Regression) (refusal, error) {
	if r.Cause == "" {
		return noRule, nil
	}
	live, err := s.timeline.LiveZone(ctx, id)
	if err != nil {
		return noRule, err
	}
	rule := ruleNamed(live, r.Cause)
	isRule := rule != nil && (rule.Action == zone.ActionBlock || rule.Action == zone.ActionRateLimit)
	switch {
	case isRule && strings.Contains(rule.Expression, "ip.src"):
		return likelyIntended, nil
	case r.OnlyStrangers && r.Group != evidence.FrontPage:
		return likelyIntended, nil
	case isRule, r.FromBake: // a bake gives a cause only for a protection
		return ofVisitors, nil
	}
	return noRule, nil
}

// ruleNamed returns the rule that nodes report under a name, or nil. z may be nil.
func ruleNamed(z *zone.Zone, name string) *zone.Rule {
	if z == nil {
		return nil
	}
	for phase, rules := range z.Rulesets {
		for i := range rules {
			if guards.RuleName(phase, i) == name {
				return &rules[i]
			}
		}
	}
	return nil
}
