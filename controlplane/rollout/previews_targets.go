package rollout

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/dnstarget"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/mailpolicy"
)

// This file looks up the outside targets that replace others. Changing "shop CNAME shops.example.net" to
// shosp.example.net needs consent if the first exists and the second does not. Without the first, the
// resolver may just not see that part of the DNS.
//
// A target that joins an MX or NS set may be the first of two steps that replace one, so it gets a
// warning if it is missing. Other additions are not looked up. Vendors often create their side later,
// and the resolver would cache the name's absence.

// Limits on the names that are looked up. That for a zone leaves some to the other zones of a batch.
const (
	maxZoneLookups   = 40
	maxChangeLookups = 200
)

// listedTargetWarnings is how many warnings about targets a zone gets. Its coverage counts all.
const listedTargetWarnings = 5

var (
	errManyTargets = errors.New("the change replaces too many targets")
	errOwnTarget   = errors.New("its answer depends on the zones that are hosted here")
)

// A TargetResolver looks up names outside the hosted zones within a few seconds.
type TargetResolver interface {
	LookUpTargets(ctx context.Context, names []zone.Name) map[zone.Name]dnstarget.Result
}

// UseTargetResolver makes each replay look up new targets. Call it before any other method.
func (s *Previews) UseTargetResolver(r TargetResolver) { s.targets = r }

// newTarget is a record that newly leads out of the hosted zones.
type newTarget struct {
	zone.Record
	to       zone.Name
	replaces []destination
}

// zoneTargets holds the new targets of one zone.
type zoneTargets struct {
	apex      zone.Name
	replacing []newTarget
	joining   []newTarget // they join an existing set, and replace nothing
	coverage  evidence.EditCoverage
}

// targetCheck is the check of one change.
type targetCheck struct {
	live, next hostedZones
	zones      []*zoneTargets
	results    map[zone.Name]dnstarget.Result
}

func (c *targetCheck) collect(edited []*zone.Zone) {
	for _, config := range edited {
		before, existed := c.live[config.Name]
		if !existed {
			continue
		}
		z := c.next[config.Name]
		found := &zoneTargets{apex: config.Name, coverage: evidence.EditCoverage{Kind: evidence.CoverageTargets}}
		for set := range z.Sets {
			// Aliases and the NS records of the apex have checks of their own.
			r := set[0]
			isDelegation := r.Type == zone.TypeNS && r.Name != config.Name
			if z.IsServedCNAME(r) || r.Type == zone.TypeMX || isDelegation {
				c.collectSet(found, before.Set(r.Name, r.Type), set)
			}
		}
		c.zones = append(c.zones, found)
	}
}

func (c *targetCheck) collectSet(found *zoneTargets, old, set []zone.Record) {
	added := withOtherTargets(set, old)
	if added == nil {
		return
	}
	var replaced []destination
	for _, r := range withOtherTargets(old, set) {
		replaced = append(replaced, c.live.destinationOf(r.Target()))
	}
	// A CNAME replaces all that its name had.
	if r := set[0]; r.Type == zone.TypeCNAME && c.live[found.apex].Exact(r.Name) != nil {
		replaced = []destination{c.live.destinationOf(r.Name)}
	}
	for _, r := range added {
		end := c.next.destinationOf(r.Target())
		if !end.outside { // replay follows it
			continue
		}
		found.coverage.Total++
		target := newTarget{Record: r, to: end.name, replaces: replaced}
		if replaced != nil {
			found.replacing = append(found.replacing, target)
		} else if len(old) > 0 {
			found.joining = append(found.joining, target)
		}
	}
}

// withOtherTargets returns the records that have a target, and one which none of others publishes.
func withOtherTargets(records, others []zone.Record) (found []zone.Record) {
	known := map[zone.Name]bool{}
	for _, r := range others {
		known[r.Target()] = !r.Proxied
	}
	for _, r := range records {
		if target := r.Target(); !target.IsZero() && !known[target] {
			found = append(found, r)
		}
	}
	return found
}

// names returns the names to look up, within the limits.
func (c *targetCheck) names() []zone.Name {
	all := map[zone.Name]bool{}
	counts := map[zone.Name]int{} // by zone
	add := func(z *zoneTargets, name zone.Name) {
		if !all[name] && counts[z.apex] < maxZoneLookups && len(all) < maxChangeLookups {
			all[name] = true
			counts[z.apex]++
		}
	}
	for _, z := range c.zones {
		for _, t := range z.replacing {
			add(z, t.to)
			for _, old := range t.replaces {
				if old.outside {
					add(z, old.name)
				}
			}
		}
	}
	// Only a replacement can be refused, so additions get what those of all zones have left.
	for _, z := range c.zones {
		for _, t := range z.joining {
			add(z, t.to)
		}
	}
	return slices.Collect(maps.Keys(all))
}

func (c *targetCheck) run(ctx context.Context, resolver TargetResolver) (effects []evidence.ImpactEffect) {
	if names := c.names(); names != nil {
		c.results = resolver.LookUpTargets(ctx, names)
	}
	for _, z := range c.zones {
		var warnings []evidence.ImpactEffect
		for _, t := range slices.Concat(z.replacing, z.joining) {
			now := c.stateAfter(t.to)
			if now.State != dnstarget.Unknown {
				z.coverage.Checked++
			}
			e, found := t.evaluate(z.apex, c.bestBefore(t), now)
			if found && e.Harmful {
				effects = append(effects, e)
			} else if found {
				warnings = append(warnings, e)
			}
		}
		if more := len(warnings) - listedTargetWarnings; more > 1 {
			text := fmt.Sprintf("%d more targets were not checked or not found; run gdn doctor for each edited name", more)
			warnings = append(warnings[:listedTargetWarnings], evidence.DNSWarning(z.apex.String(), z.apex.String(), "targets", text))
		}
		effects = append(effects, warnings...)
	}
	return effects
}

// stateAfter returns what resolvers will find for a name once the change is live.
func (c *targetCheck) stateAfter(name zone.Name) dnstarget.Result {
	result, found := c.results[name]
	if !found {
		return dnstarget.Result{Err: errManyTargets}
	}
	isNegative := result.State == dnstarget.Missing || result.State == dnstarget.NoAddress
	if isNegative && (c.mayCreate(name) || slices.ContainsFunc(result.Via, c.mayCreate)) {
		return dnstarget.Result{Err: errOwnTarget}
	}
	return result
}

// mayCreate reports whether the change itself may give a name its answer. The resolver sees the live version.
func (c *targetCheck) mayCreate(name zone.Name) bool {
	was, wasHosted := c.live.enclosing(name)
	now, isHosted := c.next.enclosing(name)
	if !wasHosted || !isHosted {
		return wasHosted != isHosted
	}
	if !now.Delegated(name) {
		return true
	}
	for ; name != now.config.Name; name = name.Parent() {
		if !slices.Equal(was.Set(name, zone.TypeNS), now.Set(name, zone.TypeNS)) {
			return true
		}
	}
	return false
}

// bestBefore returns the best state among the targets that t replaces.
func (c *targetCheck) bestBefore(t newTarget) (best dnstarget.Result) {
	for _, old := range t.replaces {
		switch {
		case old.outside:
			best.State = max(best.State, c.results[old.name].State)
		case old.mayHaveAddress():
			best.State = dnstarget.HasAddress
		case old.exists:
			best.State = max(best.State, dnstarget.NoAddress)
		}
	}
	return best
}

// evaluate returns the effect or the warning for t, if it needs one.
func (t newTarget) evaluate(apex zone.Name, was, now dnstarget.Result) (_ evidence.ImpactEffect, found bool) {
	subject := fmt.Sprintf("the %s target %s", t.Type, t.to)
	warning := func(text string) evidence.ImpactEffect {
		return evidence.DNSWarning(apex.String(), t.Name.String(), subject, subject+" "+text)
	}
	losesAddress := was.State == dnstarget.HasAddress && now.State == dnstarget.NoAddress
	switch {
	case now.State == dnstarget.Unknown && t.replaces == nil: // the set keeps its other targets
		return evidence.ImpactEffect{}, false
	case now.State == dnstarget.Unknown:
		return warning(fmt.Sprintf("was not checked (%v); look it up yourself", now.Err)), true
	case was.Suits(t.Type) && !now.Suits(t.Type):
		id := evidence.EffectID(evidence.CauseMissingTarget, t.Name.String(), t.Type.String(), t.to.String())
		return evidence.ImpactEffect{
			ID: id, Accept: id, Kind: evidence.KindQuery, Cause: evidence.CauseMissingTarget, Harmful: true,
			Zone: apex.String(), Name: t.Name.String(), Type: t.Type.String(),
			Before: "a target that exists", After: subject + ", which " + now.Lack(),
		}, true
	case !now.Suits(t.Type), losesAddress:
		return warning(now.Lack() + "; check its spelling"), true
	}
	return evidence.ImpactEffect{}, false
}

func (c *targetCheck) addCoverage(impact *Impact) {
	for _, z := range c.zones {
		at := slices.IndexFunc(impact.Zones, func(c evidence.ZoneCoverage) bool { return c.Zone == z.apex.String() })
		if z.coverage.Total == 0 || at < 0 || impact.Zones[at].Details == nil {
			continue
		}
		details := impact.Zones[at].Details
		if z.coverage.Checked < z.coverage.Total { // gaps come first
			details.Items = slices.Insert(details.Items, 0, z.coverage)
		} else {
			details.Items = append(details.Items, z.coverage)
		}
	}
}

// uncheckedSPF warns of the edited SPF policies that may exceed the limit on lookups outside their zone.
func uncheckedSPF(live, next *zone.Zone) (warnings []evidence.ImpactEffect) {
	uncounted := mailpolicy.UncountedLookups(live, next)
	for _, u := range uncounted[:min(len(uncounted), listedTargetWarnings)] {
		text := fmt.Sprintf("the SPF lookups inside %s were not checked; use an SPF validator to confirm that the policy needs at most 10", plural.FirstNames(u.Targets, 3))
		warnings = append(warnings, evidence.DNSWarning(next.Name.String(), u.Name.String(), "SPF policy", text))
	}
	return warnings
}
