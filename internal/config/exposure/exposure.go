// Package exposure defines what protects a zone's content, and finds the edits that may lift it.
// Replay, the review of undos and the adjacent release all use this definition.
//
// A protection is a block or forward_auth rule, the authentication of a site or prefix, or a fixed
// response with an error status. An edit can lift one without touching it: a block of /admin also
// depends on the allow rules before it, on the lists that it reads, and on a rewrite of /en/admin.
// This package needs no traffic, and reports an edit if in doubt.
package exposure

import (
	"cmp"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
)

// Protects reports whether a rule with this action is a protection.
func Protects(a zone.Action) bool { return a == zone.ActionBlock || a == zone.ActionForwardAuth }

// Exempts reports whether a rule with this action can exempt a request from later rules.
func Exempts(a zone.Action) bool { return a == zone.ActionAllow || a == zone.ActionSkip }

// HasProtection reports whether z has anything that an edit could lift.
func HasProtection(z *zone.Zone) bool {
	for _, site := range z.LoadBalancers {
		if isProtected(site) {
			return true
		}
	}
	return refusing(Protects).expressions(z) != ""
}

// Lifts reports whether an edit from was to now may lift a protection of a site that both have.
func Lifts(was, now *zone.Zone, site zone.Name) bool {
	return refusing(Protects).lifted(was, now) != "" || liftedOnHost(hosts{Zone: was}, hosts{Zone: now}, site) != ""
}

// Widening describes the first edit from was to now that may lift a protection or a rate limit, or
// returns "". Both are served zones, and either may be nil.
func Widening(was, now *zone.Zone) string {
	if was == nil || now == nil {
		return ""
	}
	limitsRate := func(a zone.Action) bool { return a == zone.ActionRateLimit }
	if why := cmp.Or(refusing(Protects).lifted(was, now), refusing(limitsRate).lifted(was, now)); why != "" {
		return why
	}
	before, after := hostsOf(was), hostsOf(now)
	names := slices.Collect(maps.Keys(before.aliases))
	names = slices.AppendSeq(names, maps.Keys(was.LoadBalancers))
	// A new site can take a name from a protected wildcard.
	names = slices.AppendSeq(names, maps.Keys(now.LoadBalancers))
	slices.SortFunc(names, zone.Name.Compare)
	for _, host := range slices.Compact(names) {
		if why := liftedOnHost(before, after, host); why != "" {
			return why
		}
	}
	return ""
}
