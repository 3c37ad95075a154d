package balancer

import (
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/pair"
)

// Using returns the hosts of the load balancers that name one of the pools, in order.
func Using(all zone.LoadBalancers, pools map[string]bool) (hosts []zone.Name) {
	if len(pools) == 0 {
		return nil
	}
	isListed := func(pool string) bool { return pools[pool] }
	for o := range all.Objects() {
		b := o.Value()
		names := b.Pools
		if b.Fallback != "" || b.Auth != nil || len(b.Paths)+len(b.Ports) > 0 {
			names = Pools(b) // it allocates, and most sites need not
		}
		if slices.ContainsFunc(names, isListed) {
			hosts = append(hosts, o.Key())
		}
	}
	return hosts
}

// Edited returns the hosts whose load balancer differs between two zones, or names a pool that does.
// isLocal is false if another site may have other backends too, because of a rule or the default pool.
func Edited(was, now *zone.Zone) (hosts map[zone.Name]bool, isLocal bool) {
	if !was.Rulesets.Equal(now.Rulesets) || !was.Lists.Equal(now.Lists) || !was.Functions.Equal(now.Functions) {
		return nil, false
	}
	pools := map[string]bool{}
	for name := range was.Pools.Differing(now.Pools) {
		pools[name] = true
	}
	if pools[zone.DefaultPool] {
		return nil, false
	}
	for rules := range now.Rulesets.Values() {
		if slices.ContainsFunc(rules, func(r zone.Rule) bool { return pools[r.Parameters.Pool] }) {
			return nil, false
		}
	}

	hosts = map[zone.Name]bool{}
	for host := range was.LoadBalancers.Differing(now.LoadBalancers) {
		hosts[host] = true
	}
	for _, host := range Using(now.LoadBalancers, pools) {
		hosts[host] = true
	}
	return hosts, true
}

// EditedRecords returns the records of two zones from the first name that differs to the last.
func EditedRecords(was, now *zone.Zone) (before, after []zone.Record) {
	return pair.Trim(was.Records, now.Records, func(a, b *zone.Record) bool { return a.Name == b.Name })
}

// HasProxiedRecord reports whether any record of z is proxied.
func HasProxiedRecord(z *zone.Zone) bool {
	return slices.ContainsFunc(z.Records, func(r zone.Record) bool { return r.Proxied })
}

// ProxiedWithoutSite returns the names of z's proxied records that have no site of their own.
func ProxiedWithoutSite(z *zone.Zone) map[zone.Name]bool {
	names, sites := map[zone.Name]bool{}, Sites(z)
	add := func(r *zone.Record) {
		if r.Proxied && !sites.Has(r.Name) {
			names[r.Name] = true
		}
	}
	// Both are sorted by name, so most records meet their site here, and need no search.
	rest := z.Records
	for site := range sites.Keys() {
		for ; len(rest) > 0 && rest[0].Name.Compare(site) <= 0; rest = rest[1:] {
			if rest[0].Name != site {
				add(&rest[0])
			}
		}
	}
	for i := range rest {
		add(&rest[i])
	}
	return names
}
