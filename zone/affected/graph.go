package affected

import (
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
	"github.com/guardyn-edge/guardyn/zone/deep"
	"github.com/guardyn-edge/guardyn/zone/pair"
)

// A graph records what depends on what, in either version of a zone. A key is a name, a poolKey or
// everyHost.
//
// Say that the address of db.example.com changes. That name is edited. The pool whose origin is
// db.example.com:8080 uses the name, the site shop.example.com uses the pool, and the name in its
// redirect_from uses the site. All four are reached, and the last two are hosts.
type graph struct {
	apex   string
	edited []string
	users  map[string][]string
	// hosts has the names that nodes serve or balance. Those with a site of their own are true.
	hosts map[string]bool
}

const everyHost = "every host"

func poolKey(name string) string { return "pool " + name }

func newGraph(was, now *zone.Zone) *graph {
	g := &graph{apex: now.Name.String()}
	g.users = make(map[string][]string, len(now.Pools))
	g.hosts = make(map[string]bool, len(now.LoadBalancers))
	g.addPools(was, now)
	g.addSites(was, now)
	g.add(was, now)
	g.add(now, was)
	hasImpliedRecords := len(balancer.DNSOnly(was))+len(balancer.DNSOnly(now)) > 0
	if hasImpliedRecords || !slices.Equal(was.Records, now.Records) {
		g.addHidden(existingNames(was), existingNames(now))
	}
	for host, hasSite := range g.hosts {
		if !hasSite { // a wildcard site can serve it
			g.use(host, slices.Collect(wildcardsAbove(host))...)
		}
	}
	return g
}

// addPools adds the pools of both versions, and marks those that differ. Most are equal, and are added once.
func (g *graph) addPools(was, now *zone.Zone) {
	add := func(name string, p zone.Pool) {
		for _, o := range p.Origins {
			g.connect(poolKey(name), o.Address, o.HostHeader, o.SNI)
		}
	}
	for name, p := range now.Pools {
		add(name, p)
	}
	pair.Differing(was.Pools, now.Pools, deep.EqualPools, func(name string) {
		g.edit(poolKey(name))
		add(name, was.Pools[name])
	})
}

// addSites is like addPools for load balancers.
func (g *graph) addSites(was, now *zone.Zone) {
	hasCertificates := len(was.TLSHosts)+len(now.TLSHosts) > 0
	for name, site := range now.LoadBalancers {
		g.addSite(name.String(), &site)
		// Unlike a wildcard site, a wildcard certificate also covers the names that have their own site.
		if hasCertificates && !site.DNSOnly {
			if wildcard := wildcardBeside(name); was.TLSHosts[wildcard] != now.TLSHosts[wildcard] {
				g.edit(name.String())
			}
		}
	}
	pair.Differing(was.LoadBalancers, now.LoadBalancers, deep.EqualSites, func(name zone.Name) {
		g.edit(name.String())
		if site, existed := was.LoadBalancers[name]; existed {
			g.addSite(name.String(), &site)
		}
		g.editCheckedPools(name, was, now)
		g.editCheckedPools(name, now, was)
	})
}

// editCheckedPools marks the pools with health checks that a site uses in z, but not in other. Those checks
// send the name of the pool's first site.
func (g *graph) editCheckedPools(name zone.Name, z, other *zone.Zone) {
	site, otherSite := z.LoadBalancers[name], other.LoadBalancers[name]
	otherPools := balancer.Pools(&otherSite)
	for _, pool := range balancer.Pools(&site) {
		if z.Pools[pool].Health != nil && !slices.Contains(otherPools, pool) {
			g.edit(poolKey(pool))
		}
	}
}

// add adds the rules, certificates and records of z, and marks those that differ in other.
func (g *graph) add(z, other *zone.Zone) {
	for _, rules := range z.Rulesets {
		for i := range rules {
			g.use(everyHost, poolKey(rules[i].Parameters.Pool))
		}
	}
	for name, certificate := range z.TLSHosts {
		g.serve(name.String())
		if certificate != other.TLSHosts[name] {
			g.edit(name.String())
		}
	}
	g.addRecords(z, other)
}

func (g *graph) addSite(host string, site *zone.LoadBalancer) {
	for _, pool := range balancer.Pools(site) {
		g.use(host, poolKey(pool))
	}
	if site.DNSOnly {
		g.serve(host)
		return
	}
	g.hosts[host] = true
	for _, from := range site.RedirectFrom {
		g.serve(from.String())
		g.use(from.String(), host)
	}
	g.addHostHeader(host, site.Headers)
	for _, options := range site.Paths {
		g.addHostHeader(host, options.Headers)
	}
}

// addHostHeader links a site to the host in its Host header, because its origin may be a node.
func (g *graph) addHostHeader(host string, h *zone.Headers) {
	if h == nil {
		return
	}
	for name, value := range h.Request {
		if strings.EqualFold(name, "Host") {
			g.connect(host, value)
		}
	}
}

func (g *graph) addRecords(z, other *zone.Zone) {
	allEqual := slices.Equal(z.Records, other.Records)
	var others map[zone.Record]bool
	if !allEqual {
		others = make(map[zone.Record]bool, len(other.Records))
		for _, r := range other.Records {
			others[withoutTTL(r)] = true
		}
	}
	for _, r := range z.Records {
		name, rrtype := r.Name.String(), uint16(r.Type)
		switch {
		case allEqual, others[withoutTTL(r)]:
		case r.Type.Proxiable():
			g.edit(name)
		case rrtype == dns.TypeNS, rrtype == dns.TypeDNAME:
			g.edit(name, "*."+name)
		}
		if r.Type == zone.TypeCNAME || r.Type == zone.TypeALIAS {
			g.connect(name, r.Target().String())
		}
		// Through it, any name can stand for another.
		if rrtype == dns.TypeDNAME && r.Target().Under(z.Name) {
			g.edit(everyHost)
		}
		if _, hasSite := balancer.Site(z, r.Name); r.Proxied && !hasSite {
			g.serve(name)
			g.use(name, poolKey(zone.DefaultPool))
		}
	}
}

func withoutTTL(r zone.Record) zone.Record {
	r.TTL, r.ZeroTTL = 0, false
	return r
}

// addHidden marks the names that only one version has, if they hide a wildcard record (RFC 4592 §2.2.1).
// A record of any type does that.
func (g *graph) addHidden(was, now map[zone.Name]bool) {
	for _, names := range []map[zone.Name]bool{was, now} {
		for name := range names {
			if was[name] == now[name] {
				continue
			}
			wildcard := wildcardBeside(name)
			if !was[wildcard] && !now[wildcard] {
				continue
			}
			hidden := []string{name.String(), "*." + name.String()}
			g.edit(hidden...)
			if _, isHost := g.hosts[wildcard.String()]; isHost {
				g.serve(hidden...)
			}
		}
	}
}

// wildcardBeside returns *.example.com for www.example.com.
func wildcardBeside(name zone.Name) zone.Name {
	wildcard, _ := zone.ParseName("*." + name.Parent().String()) // it is no longer than name
	return wildcard
}

// existingNames returns the names that exist in DNS, with or without records.
func existingNames(z *zone.Zone) map[zone.Name]bool {
	names := map[zone.Name]bool{z.Name: true}
	for _, r := range slices.Concat(z.Records, balancer.ImpliedRecords(z)) {
		for name := r.Name; !names[name]; name = name.Parent() {
			names[name] = true
		}
	}
	return names
}

func (g *graph) serve(names ...string) {
	for _, name := range names {
		if _, isKnown := g.hosts[name]; !isKnown {
			g.hosts[name] = false
		}
	}
}

func (g *graph) edit(keys ...string) { g.edited = append(g.edited, keys...) }

func (g *graph) use(user string, keys ...string) {
	for _, key := range keys {
		g.users[key] = append(g.users[key], user)
	}
}

// connect records that user resolves some names, or sends requests to them. They can have a port.
func (g *graph) connect(user string, authorities ...string) {
	for _, authority := range authorities {
		name, _, _ := strings.Cut(strings.ToLower(authority), ":")
		name = strings.TrimSuffix(name, ".")
		if strings.HasSuffix(name, g.apex) {
			g.use(user, name)
			g.use(user, slices.Collect(wildcardsAbove(name))...)
		}
	}
}

// reached returns the edited keys, and all that depend on them.
func (g *graph) reached() map[string]bool {
	reached := map[string]bool{}
	for next := g.edited; len(next) > 0; next = next[1:] {
		if key := next[0]; !reached[key] {
			reached[key] = true
			next = append(next, g.users[key]...)
		}
	}
	return reached
}
