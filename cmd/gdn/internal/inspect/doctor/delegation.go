package doctor

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/miekg/dns"
)

// checkDelegation finds out who answers for the zone. Another provider may, unless the zone has
// nothing but DNS records.
func (z *zoneRun) checkDelegation(ctx context.Context, dnsOnly bool) Step {
	apex := z.zone.String()
	m, err := z.resolver.lookup(ctx, apex, dns.TypeNS)
	if errors.Is(err, errServerFailure) {
		if _, broken := z.resolver.lookup(ctx, z.zone.Parent().String(), dns.TypeSOA); broken == nil {
			return z.delegate(Failed.saying("the name servers of %s do not answer for it (SERVFAIL), although its parent's do", apex))
		}
	}
	if err != nil {
		return unchecked(err)
	}
	if m.Rcode == dns.RcodeNameError {
		return z.delegate(Failed.saying("%s does not exist in DNS (NXDOMAIN): it is not registered or not delegated", apex))
	}
	var ours, others []string
	for _, ns := range owned[*dns.NS](m.Answer, apex) {
		name := plain(ns.Ns)
		if len(ours)+len(others) == maxListed {
			break
		}
		switch isNode, err := z.isNameServer(ctx, name); {
		case err != nil:
			return unchecked(err)
		case isNode:
			ours = append(ours, name)
		default:
			others = append(others, name)
		}
	}
	slices.Sort(ours)
	slices.Sort(others)
	provider := list(others, ", ")
	switch {
	case ours != nil && others != nil:
		return z.delegate(Warning.saying("delegated to the nodes, but also to %s, whose answers may differ", provider))
	case ours != nil:
		z.delegated = true
		return OK.saying("delegated to %s", list(ours, ", "))
	case others == nil && owned[*dns.SOA](m.Ns, apex) != nil:
		return z.delegate(Warning.saying("the zone's name servers answer, but return no NS records"))
	case others == nil:
		provider = "the name servers of a parent zone"
	}
	if z.elsewhere = true; dnsOnly {
		return z.delegate(Failed.saying("DNS is served by %s, so the records saved here are not used", provider))
	}
	return OK.saying("DNS is served by %s, so the records there must point to the nodes", provider)
}

// isNameServer reports whether name is one of the nodes. The zone's own NS records count too,
// because nodes may answer DNS queries on other addresses than HTTP requests.
func (z *zoneRun) isNameServer(ctx context.Context, name string) (bool, error) {
	if !z.nodes.ServesDNS || slices.Contains(z.nodes.NameServers, name) {
		return z.nodes.ServesDNS, nil
	}
	v4, v6, err := z.resolver.addresses(ctx, name)
	return slices.ContainsFunc(append(v4, v6...), z.isNode), err
}

func (z *zoneRun) isNode(a netip.Addr) bool { return slices.Contains(z.nodes.Addresses, a) }

// delegate sets the fix that delegates the zone to the nodes.
func (z *zoneRun) delegate(s Step) Step {
	switch n := z.nodes; {
	case !n.ServesDNS:
		return s.fix("the nodes do not serve DNS, so set up %s at a DNS provider, and set that provider's name servers at the registrar", z.zone)
	case len(n.NameServers) > 0:
		return s.fix("at the registrar, set the name servers of %s to exactly %s", z.zone, list(n.NameServers, ", "))
	case len(n.Addresses) == 0:
		return s.fix("add NS records that name the nodes at the zone's apex, and set the same name servers at the registrar")
	}
	s = s.fix("give the zone a name server as below, then set ns1.%s (%s) as its name server at the registrar", z.zone, list(z.nodes.Addresses, ", "))
	for _, a := range z.nodes.Addresses {
		s = s.run("gdn record add %s ns1 %s %s", z.zone, RecordType(a), a)
	}
	return z.publish(s.run("gdn record add %s @ NS ns1.%[1]s.", z.zone))
}

// RecordType returns A or AAAA.
func RecordType(a netip.Addr) string {
	if a.Is4() {
		return "A"
	}
	return "AAAA"
}
