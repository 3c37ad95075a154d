package replay

import (
	"math"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/edge/internal/decision"
	"github.com/guardyn-edge/guardyn/edge/ratelimit"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/internal/evidence"
)

// limitKey identifies one rate limit counter.
type limitKey struct {
	rule *rules.Rule
	key  string
}

// sustained is how long a client must send faster than a limit's rate before replay predicts that
// it will reach the limit.
const sustained = 3 * time.Second

// addLimits records r under each rate limit counter that the change adds for it.
func (z *zoneRun) addLimits(r *replayed, before, after *outcome) {
	for _, k := range after.limits {
		if slices.ContainsFunc(before.limits, func(old limitKey) bool { return old.key == k.key && *old.rule.Limit == *k.rule.Limit }) {
			continue
		}
		if z.limits == nil {
			z.limits = map[limitKey][]*replayed{}
		}
		z.limits[k] = append(z.limits[k], r)
	}
}

func (z *zoneRun) reportLimits() {
	for k, requests := range z.limits {
		slices.SortFunc(requests, func(a, b *replayed) int { return a.At.Compare(b.At) })
		p := k.rule.Parameters.Effective(k.rule.Action, k.rule.Phase)
		span := requests[len(requests)-1].At.Sub(requests[0].At)
		refilled := float64(p.Limit) * float64(span) / float64(p.Period)
		sent := leastSent(requests)
		// Predict rate limiting in two ways. excess estimates the share of all requests, sampled or
		// not, that exceed the limit. The meter detects bursts among the samples themselves.
		excess := 1 - (float64(p.Limit)+refilled)/sent
		var meter ratelimit.Meter
		name, reached := decision.RuleName(k.rule), false
		for i, r := range requests {
			if meter.Take(k.rule.Limit.Rate, r.At) == 0 && float64(len(requests)-1-i) >= excess*float64(len(requests)) {
				continue
			}
			if reached = true; !r.limited {
				r.limited = true
				e := r.effect
				e.Kind, e.After, e.Cause = evidence.KindRateLimit, "rate limited by "+name, name
				e.refusal, e.rule, e.source = true, k.rule, z.content(z.change.After, k.rule)
				z.add(e)
			}
		}
		if reached || span < sustained || sent-1 <= refilled {
			continue
		}
		for _, r := range requests {
			e := r.effect
			e.Kind, e.After, e.Harmful = evidence.KindRateLimit, "will reach the limit of "+name+" at this rate", false
			z.add(e)
		}
	}
}

// leastSent estimates how many requests the samples represent. It returns a lower confidence bound,
// at four standard deviations, so that a client's single sample is not mistaken for a burst.
func leastSent(requests []*replayed) float64 {
	var sum, variance float64
	for _, r := range requests {
		sum += r.Every
		variance += r.Every * (r.Every - 1)
	}
	return max(sum-4*math.Sqrt(variance), float64(len(requests)))
}
