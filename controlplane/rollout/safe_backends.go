package rollout

import (
	"maps"
	"net"
	"reflect"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// changesBackends reports whether next can send the requests for a host of live to another backend,
// or to the same one in another way. Adding a host changes none. Either zone may be nil.
func changesBackends(live, next *zone.Zone) bool {
	if live == nil || next == nil {
		return false
	}
	was, now := addressRecords(live), addressRecords(next)
	proxied := func(records []zone.Record) bool {
		return slices.ContainsFunc(records, func(r zone.Record) bool { return r.Proxied })
	}
	origins, servesHTTP := originNames(next), len(balancer.Sites(live)) > 0
	for name, records := range was {
		_, balanced := balancer.Site(live, name)
		_, willBalance := balancer.Site(next, name)
		// The address of a host that has a pool only selects the families that DNS answers with.
		reached := proxied(now[name]) && !((balanced || hasDefaultPool(next)) && proxied(records)) || origins[name.String()]
		if reached && !slices.Equal(records, now[name]) || willBalance && !balanced {
			return true
		}
		servesHTTP = servesHTTP || proxied(records)
	}
	if !servesHTTP {
		return false
	}
	selects := func(phase zone.Phase) bool { return !reflect.DeepEqual(live.Rulesets[phase], next.Rulesets[phase]) }
	if selects(zone.PhaseOrigin) || selects(zone.PhaseFunction) || edited(live.Functions, next.Functions) {
		return true
	}
	return slices.ContainsFunc(zonediff.OptionsBetween(live, next), optionNeedsTrial)
}

func optionNeedsTrial(e zonediff.Option) bool {
	switch {
	case e.Scope == settings.Zone:
		return e.Row.Affects.Any(settings.Backend)
	case e.AddedOrRemoved:
		return e.Pool == zone.DefaultPool // it serves hosts that do not name it
	case e.Row.Affects == settings.Response && e.Row.Replay == settings.Evaluated:
		return false // the backend sees no difference, and replay has evaluated what visitors see
	}
	// Any other option of an existing site or pool can interact with the application behind it.
	// A trial of maintenance would see no request, and only delay it.
	return !e.Row.Affects.Any(settings.Nothing | settings.Closure)
}

func hasDefaultPool(z *zone.Zone) bool { return len(z.Pools[zone.DefaultPool].Origins) > 0 }

// edited reports whether both maps have a key with different values.
func edited[K comparable, V any](before, after map[K]V) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(before)), func(k K) bool {
		v, ok := after[k]
		return ok && !reflect.DeepEqual(before[k], v)
	})
}

// addressRecords returns the records that can lead to a server, by name and without their TTLs.
func addressRecords(z *zone.Zone) map[zone.Name][]zone.Record {
	byName := map[zone.Name][]zone.Record{}
	for _, r := range z.Records {
		if r.TTL, r.ZeroTTL = 0, false; r.Type.Proxiable() {
			byName[r.Name] = append(byName[r.Name], r)
		}
	}
	return byName
}

// originNames returns the names that nodes resolve to reach the zone's origins.
func originNames(z *zone.Zone) map[string]bool {
	names := map[string]bool{}
	for _, r := range z.Records {
		if _, balanced := z.LoadBalancers[r.Name]; r.Proxied && !balanced && !hasDefaultPool(z) && (r.Type == zone.TypeCNAME || r.Type == zone.TypeALIAS) {
			names[r.Target().String()] = true
		}
	}
	for _, p := range z.Pools {
		for _, o := range p.Origins {
			host, _, _ := net.SplitHostPort(o.Address)
			names[strings.TrimSuffix(host, ".")] = true
		}
	}
	return names
}
