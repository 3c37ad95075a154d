package origingrant

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
)

// An Origin is a private server that a zone's configuration names.
type Origin struct {
	// Endpoint is host:port. Different spellings of one address are equal.
	Endpoint string
	// Addr is the zero value for a name that only nodes can resolve.
	Addr netip.Addr
	// Object is the pool or record that names the server.
	Object string
}

// privateSuffixes end names that the public DNS does not resolve.
var privateSuffixes = []string{".internal", ".local", ".localdomain", ".localhost", ".lan", ".home", ".home.arpa", ".corp", ".svc"}

// maxChain limits the aliases that are followed within a zone.
const maxChain = 8

// PrivateOrigins returns the origins of z, which may be nil, that are known to be private without a
// DNS query: those of its pools, which include authentication services, and of its proxied records.
func PrivateOrigins(z *zone.Zone) []Origin {
	if z == nil {
		return nil
	}
	// A plan asks this of every zone, and many only serve DNS.
	if z.Pools.Len() == 0 && !balancer.HasProxiedRecord(z) {
		return nil
	}
	inPools := originsOfPools(z.Pools)
	f := finder{zone: z, found: slices.Clone(inPools.addresses)}
	for _, o := range inPools.names {
		f.add(o.object, o.host, o.port, maxChain)
	}
	if !z.Pools.Has(zone.DefaultPool) {
		port := "80"
		if z.Settings.OriginHTTPS {
			port = "443"
		}
		withoutSite := balancer.ProxiedWithoutSite(z)
		for i := range z.Records {
			if r := &z.Records[i]; r.Proxied && withoutSite[r.Name] && !balanced(z, r.Name) {
				f.add("record "+r.Name.In(z.Name)+" "+r.Type.String(), r.Content, port, maxChain)
			}
		}
	}
	return sortedUnique(f.found)
}

// sortedUnique keeps the first object that names each endpoint. It modifies its argument.
func sortedUnique(origins []Origin) []Origin {
	slices.SortFunc(origins, func(a, b Origin) int {
		return cmp.Or(strings.Compare(a.Endpoint, b.Endpoint), strings.Compare(a.Object, b.Object))
	})
	return slices.CompactFunc(origins, func(a, b Origin) bool { return a.Endpoint == b.Endpoint })
}

// poolOrigins is the part of PrivateOrigins that does not depend on a zone's records.
type poolOrigins struct {
	addresses []Origin
	names     []namedOrigin
}

type namedOrigin struct{ object, host, port string }

var originsOfPools = zone.PerCollection(func(pools zone.Pools) (all poolOrigins) {
	var f finder
	seen := map[string]bool{}
	for pool := range pools.Objects() {
		for _, o := range pool.Value().Origins {
			if seen[o.Address] {
				continue
			}
			seen[o.Address] = true
			_, isSocket := filename.Socket(o.Address) // see Paths
			host, port, err := net.SplitHostPort(o.Address)
			if err != nil || isSocket {
				continue
			}
			if _, err := netip.ParseAddr(host); err == nil {
				f.add("pool "+pool.Name(), host, port, maxChain)
			} else {
				all.names = append(all.names, namedOrigin{"pool " + pool.Name(), host, port})
			}
		}
	}
	all.addresses = sortedUnique(f.found)
	return all
})

func balanced(z *zone.Zone, host zone.Name) bool {
	_, ok := balancer.For(z, host)
	return ok
}

type finder struct {
	zone    *zone.Zone
	targets map[string][]string // the addresses and alias targets of the zone's names; nil until needed
	seen    map[string]bool     // host:port
	found   []Origin
}

func (f *finder) add(object, host, port string, steps int) {
	if a, err := netip.ParseAddr(host); err == nil {
		if a = a.Unmap(); originguard.Check(a, nil) != nil {
			f.found = append(f.found, Origin{net.JoinHostPort(a.String(), port), a, object})
		}
		return
	}
	host = strings.TrimSuffix(host, ".")
	endpoint := net.JoinHostPort(host, port)
	if f.seen[endpoint] || steps == 0 {
		return
	}
	if f.seen == nil {
		f.seen = map[string]bool{}
	}
	f.seen[endpoint] = true
	targets := f.targetsOf(host)
	for _, target := range targets {
		f.add(object, target, port, steps-1)
	}
	if targets == nil && (!strings.Contains(host, ".") || slices.ContainsFunc(privateSuffixes, func(s string) bool { return strings.HasSuffix(host, s) })) {
		f.found = append(f.found, Origin{Endpoint: endpoint, Object: object})
	}
}

func (f *finder) targetsOf(host string) []string {
	if host == "localhost" {
		return []string{"127.0.0.1", "::1"}
	}
	if !strings.HasSuffix(host, f.zone.Name.String()) {
		return nil
	}
	if f.targets == nil {
		f.targets = map[string][]string{}
		for i := range f.zone.Records {
			switch r := &f.zone.Records[i]; r.Type {
			case zone.TypeA, zone.TypeAAAA, zone.TypeCNAME, zone.TypeALIAS:
				f.targets[r.Name.String()] = append(f.targets[r.Name.String()], r.Content)
			}
		}
	}
	return f.targets[host]
}
