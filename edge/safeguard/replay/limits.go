package replay

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/ratelimit"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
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
		// Predict rate limiting in two ways. excess estimates how many samples stand for requests that
		// exceed the limit. The meter detects bursts among the samples themselves.
		shared := clientsOf(requests) > evidence.FewClients
		excess := excessSamples(requests, &p, shared)
		var meter ratelimit.Meter
		name, reached := decision.RuleName(k.rule), false
		for i, r := range requests {
			if meter.Take(k.rule.Limit.Rate, r.At) == 0 && float64(len(requests)-1-i) >= excess {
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
		var caution string
		switch {
		case reached:
			continue
		case span >= sustained && sent-1 > refilled:
			caution = "will reach the limit of " + name + " at this rate"
		case shared:
			caution = "counted against a shared limit of " + name + ", which one client can use up"
		default:
			continue
		}
		for _, r := range requests {
			e := r.effect
			e.Kind, e.After, e.Harmful = evidence.KindRateLimit, caution, false
			z.add(e)
		}
	}
}

func clientsOf(requests []*replayed) int {
	clients := map[netip.Addr]bool{}
	for _, r := range requests {
		clients[r.effect.client] = true
	}
	return len(clients)
}

// excessSamples returns the number of samples that exceed a limit, in the worst period that ends with
// the last of them. A single period of all samples would let earlier, calmer traffic hide a rise.
//
// The samples of a busy path cover only seconds. If clients share the counter, their evicted requests
// are presumed to have arrived a little more slowly than the recent ones. That is not presumed for a
// single client, whose samples may come from one short burst.
func excessSamples(requests []*replayed, p *zone.Parameters, shared bool) (most float64) {
	type arrival struct{ age, every, scale float64 }
	arrivals, last := make([]arrival, len(requests)), requests[len(requests)-1].At
	for i, r := range requests {
		if arrivals[i] = (arrival{float64(last.Sub(r.At)), r.Every, 1}); shared {
			arrivals[i].age, arrivals[i].scale = arrivals[i].age*(1+1.25*r.Evicted), 1+r.Evicted
		}
	}
	slices.SortFunc(arrivals, func(a, b arrival) int { return cmp.Compare(a.age, b.age) })
	var sent estimate
	for _, a := range arrivals {
		sent.add(a.every, a.scale)
		allowed := float64(p.Limit) * (1 + a.age/float64(p.Period))
		most = max(most, sent.samples*(1-allowed/sent.least()))
	}
	return most
}

// estimate counts the requests that samples represent.
type estimate struct{ samples, sum, variance float64 }

func (e *estimate) add(every, scale float64) {
	e.samples, e.sum, e.variance = e.samples+1, e.sum+scale*every, e.variance+scale*every*(every-1)
}

// least returns a lower confidence bound, so that a client's single sample is not mistaken for a
// burst.
func (e *estimate) least() float64 {
	const deviations = 4
	return max(e.sum-deviations*math.Sqrt(e.variance), e.samples)
}

// leastSent estimates how many requests the samples represent.
func leastSent(requests []*replayed) float64 {
	var sent estimate
	for _, r := range requests {
		sent.add(r.Every, 1)
	}
	return sent.least()
}
