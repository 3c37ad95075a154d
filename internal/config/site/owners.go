package site

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// Owners maps the parts of sites to their hosts.
type Owners struct {
	Pools map[string]string // those that a site has made for itself
	Names map[string]string // those that redirect to a site
}

// OwnersIn returns the owners in several versions of a zone, of which any may be nil. A later version
// takes precedence.
func OwnersIn(versions ...*zone.Zone) Owners {
	o := Owners{Pools: map[string]string{}, Names: map[string]string{}}
	for _, z := range versions {
		if z == nil {
			continue
		}
		for host, b := range z.LoadBalancers {
			for pool := range OwnPools(z.Name, host, slices.Collect(maps.Keys(b.Paths))) {
				o.Pools[pool] = host.String()
			}
			for _, name := range b.RedirectFrom {
				o.Names[name.String()] = host.String()
			}
		}
	}
	return o
}

// Of returns the site that name redirects to, or else name.
func (o Owners) Of(name string) string { return cmp.Or(o.Names[name], name) }

// OwnPools returns the names of the pools that a site makes for itself and for its prefixes, each with its
// prefix, or with "".
func OwnPools(apex, host zone.Name, prefixes []string) map[string]string {
	pools := map[string]string{PoolName(apex, host): "", partPoolName(apex, host, "", roleAuth): ""}
	for _, prefix := range prefixes {
		pools[partPoolName(apex, host, prefix, rolePath)] = prefix
		pools[partPoolName(apex, host, prefix, roleAuth)] = prefix
	}
	return pools
}

// IsHashedPool reports whether a pool can be one of OwnPools although HostOfPool does not know its site.
func IsHashedPool(pool string) bool { return strings.HasPrefix(pool, "site_") }
