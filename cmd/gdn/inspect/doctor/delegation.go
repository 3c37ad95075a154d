package doctor

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// checkDelegation finds out who answers for the zone. Another provider may, unless the zone has
// nothing but DNS records.
func (z *zoneRun) checkDelegation(ctx context.Context, dnsOnly bool) Step {
	apex := z.zone.String()
	m, err := z.resolver.lookup(ctx, apex, dns.TypeNS)
	broken := false
	if errors.Is(err, errServerFailure) {
		_, err = z.resolver.lookup(ctx, z.zone.Parent().String(), dns.TypeSOA)
		broken = err == nil
	}
	d := z.observeDelegation(ctx)
	state, foreign := zonedns.DelegationState(d.State), serversWith(d, zonedns.Foreign)
	lost := slices.Contains(d.Problems, string(problem.DelegationLost))
	switch {
	case broken:
		return z.explainSilence(ctx, d)
	case lost:
		z.elsewhere = foreign != nil
		return z.explainLoss(d)
	case err != nil && state == zonedns.PartlyDelegated: // the control plane has its own resolver
		return z.explainPartial(ctx, d)
	case err != nil:
		return withoutResolver(err, d)
	case m.Rcode == dns.RcodeNameError:
		return z.delegate(ctx, Failed.saying("%s does not exist in DNS (NXDOMAIN): it is not registered or not delegated", apex))
	case owned[*dns.SOA](m.Ns, apex) != nil:
		return z.delegate(ctx, Warning.saying("the zone's name servers answer, but return no NS records"))
	case state == zonedns.Delegated:
		z.delegated = true
		return OK.saying("delegated: %s", d.Reason)
	case state == zonedns.PartlyDelegated:
		return z.explainPartial(ctx, d)
	}
	return z.checkUnconfirmed(ctx, owned[*dns.NS](m.Answer, apex), dnsOnly)
}

func (z *zoneRun) explainLoss(d *client.Delegation) Step {
	s := Failed.saying("resolvers no longer reach a node or secondary: %s", d.Reason)
	if ours := NameServers(z.nodes); len(ours) > 0 {
		s.Observed += "; the zone's name servers here are " + strings.Join(ours, ", ")
	}
	return s.fix("%s", problem.DelegationLost.Fix()).run("gdn zone delegation %s", z.zone)
}

func withoutResolver(err error, d *client.Delegation) Step {
	s := unchecked(err)
	if d.State != string(zonedns.NotChecked) {
		s.Observed += "; the control plane found that " + d.Reason
	}
	return s.fix("repair the resolver, or name another with --resolver ADDRESS").plainly("have an operator check the control plane's resolver")
}

// explainPartial describes a zone that is partly delegated.
func (z *zoneRun) explainPartial(ctx context.Context, d *client.Delegation) Step {
	if onlyOwnNSIsWrong(d) {
		z.delegated = true
		return z.correctOwnNS(d)
	}
	s := Warning.saying("partly delegated: %s", d.Reason)
	if serversWith(d, zonedns.Foreign) != nil {
		return z.delegate(ctx, s)
	}
	z.delegated = true
	return s.fix("repair each such server, correct its address or glue, or remove its name at the registrar; a secondary that is behind catches up with its next transfer")
}

// explainSilence describes a zone for which the resolver gets no answer from any name server.
func (z *zoneRun) explainSilence(ctx context.Context, d *client.Delegation) Step {
	s := Failed.saying("the name servers of %s do not answer for it (SERVFAIL), although its parent's do; the control plane found that %s", z.zone, d.Reason)
	delegated := serversWith(d, zonedns.Current, zonedns.Behind, zonedns.Lame, zonedns.Unreachable)
	wanted := NameServers(z.nodes)
	wrongServer := slices.ContainsFunc(delegated, func(name string) bool { return !slices.Contains(wanted, name) })
	if delegated == nil || wrongServer || !z.nodes.ServesDNS {
		return z.delegate(ctx, s)
	}
	return s.fix("the parent already names %s; check that their addresses and glue lead to nodes, and that port 53 is open for UDP and TCP", list(delegated, ", "))
}

// observeDelegation has the control plane check the zone, and stores the result in z.nodes.
func (z *zoneRun) observeDelegation(ctx context.Context) *client.Delegation {
	d, err := z.API.CheckDelegation(ctx, z.zone.String())
	if err != nil {
		d = &client.Delegation{State: string(zonedns.NotChecked), Reason: "it cannot check name servers: " + err.Error()}
	}
	z.nodes.Delegation = d
	return d
}

// onlyOwnNSIsWrong reports whether every server that the parent names is current, and another server
// is neither a node nor a secondary.
func onlyOwnNSIsWrong(d *client.Delegation) bool {
	parentIsWrong := slices.ContainsFunc(d.Servers, func(s client.DelegatedServer) bool { return !s.OnlyInZone && s.Finding != string(zonedns.Current) })
	return !parentIsWrong && serversWith(d, zonedns.Foreign, zonedns.Lame, zonedns.Unreachable) != nil
}

// correctOwnNS describes NS records that lead resolvers astray, as those of an import do.
func (z *zoneRun) correctOwnNS(d *client.Delegation) Step {
	delegated, others := serversWith(d, zonedns.Current), serversWith(d, zonedns.Foreign, zonedns.Lame, zonedns.Unreachable)
	s := Warning.saying("delegated to %s, but the zone's NS records also send resolvers to %s", list(delegated, ", "), list(others, ", "))
	return z.setNS(s.fix("make the NS records match the delegation"), delegated)
}

// checkUnconfirmed describes a zone none of whose delegated servers was seen to be a node. listed has
// the NS records that the resolver returns.
func (z *zoneRun) checkUnconfirmed(ctx context.Context, listed []*dns.NS, dnsOnly bool) Step {
	d := z.nodes.Delegation
	var names []string
	for _, ns := range listed[:min(len(listed), maxListed)] {
		names = append(names, plain(ns.Ns))
	}
	slices.Sort(names)
	onNodes := 0
	for _, name := range names {
		v4, v6, err := z.resolver.addresses(ctx, name)
		if err != nil {
			return unchecked(err)
		}
		if slices.ContainsFunc(append(v4, v6...), z.isNode) {
			onNodes++
		}
	}
	foreign := serversWith(d, zonedns.Foreign)
	inZone := slices.ContainsFunc(names, func(name string) bool { return slices.Contains(z.nodes.NameServers, name) })
	// The resolver may reach the nodes through a stub zone, or in a network that the control plane cannot.
	mayBeNodes := z.nodes.ServesDNS && (onNodes > 0 || inZone)
	refuted := slices.ContainsFunc(names, func(name string) bool { return slices.Contains(foreign, name) })
	if mayBeNodes && !refuted {
		z.delegated = onNodes == len(names)
		return Skipped.saying("the resolver lists %s, but the control plane could not confirm that they are nodes: %s", list(names, ", "), d.Reason)
	}

	z.elsewhere = true
	provider := cmp.Or(list(names, ", "), "the name servers of a parent zone")
	const unused = "not delegated: DNS is served by %s, so the records saved here are not used"
	switch {
	case dnsOnly && mayBeNodes:
		// The zone itself names that provider, as it does after an import, so no move has gone wrong.
		return z.delegate(ctx, Warning.saying(unused, provider))
	case dnsOnly:
		return z.delegate(ctx, Failed.saying(unused, provider))
	}
	s := OK.saying("DNS is served by %s, so the records there must point to the nodes", provider)
	if ours := NameServers(z.nodes); z.nodes.ServesDNS && len(ours) > 0 {
		s.Observed += "; the zone's name servers here are " + strings.Join(ours, ", ")
	}
	return s
}

func (z *zoneRun) isNode(a netip.Addr) bool { return slices.Contains(z.nodes.Addresses, a) }

// delegate sets the fix that delegates the zone to the nodes.
func (z *zoneRun) delegate(ctx context.Context, s Step) Step {
	n, names := z.nodes, NameServers(z.nodes)
	first := ""
	if z.elsewhere && z.hasProvidersDS(ctx) {
		first = "the domain has a DS record, so follow the dnssec step first; then "
	}
	unusable := z.withoutAddress(ctx, names)
	switch {
	case n.ServesDNS && unusable != "":
		s.Observed += "; the name server " + unusable + " has no address"
		return s.fix("give %s the address of a node, or correct that name in the zone's NS records and the cluster setting name_servers", unusable)
	case !n.ServesDNS:
		return s.fix("the nodes do not serve DNS, so set up %s at a DNS provider, and set that provider's name servers at the registrar", z.zone)
	case len(names) > 0 && slices.Equal(names, n.NameServers):
		return s.fix("%sat the registrar, set the name servers of %s to exactly %s", first, z.zone, strings.Join(names, ", "))
	case len(names) > 0:
		s = s.fix("%scorrect the NS records as below, and set the name servers at the registrar to exactly %s", first, strings.Join(names, ", "))
		s = s.plainly("%sset the zone's NS records, and the name servers at the registrar, to exactly %s", first, strings.Join(names, ", "))
		return z.setNS(s, names)
	case len(n.Addresses) == 0:
		return s.fix("%sset NS records that name the nodes at the zone's apex, and set the same name servers at the registrar", first)
	}
	s = s.fix("%sgive the zone a name server as below, then set ns1.%s (%s) as its name server at the registrar", first, z.zone, list(z.widestAddresses(), ", "))
	s = s.plainly("%sadd address records for ns1.%s (%s), and set it as the zone's NS record and as its name server at the registrar", first, z.zone, list(z.widestAddresses(), ", "))
	for _, rrtype := range []string{"A", "AAAA"} {
		if addresses := filter(z.widestAddresses(), func(a netip.Addr) bool { return RecordType(a) == rrtype }); len(addresses) > 0 {
			s = s.run("gdn record set %s ns1 %s %s%s", z.zone, rrtype, list(addresses[:min(len(addresses), maxListed)], " "), z.nowFlag())
		}
	}
	return z.setNS(s, []string{"ns1." + z.zone.String()})
}

// hasProvidersDS reports whether the parent has DS records, and none for a key of the nodes.
func (z *zoneRun) hasProvidersDS(ctx context.Context) bool {
	m, err := z.resolver.lookup(ctx, z.zone.String(), dns.TypeDS)
	if err != nil || len(m.Answer) == 0 {
		return false
	}
	signing, err := z.API.DNSSEC(ctx, z.zone.String())
	return err != nil || !z.hasOwnDS(signing, records[*dns.DS](m.Answer))
}

// withoutAddress returns the first name server that is known not to resolve, or "".
func (z *zoneRun) withoutAddress(ctx context.Context, servers []string) string {
	for _, name := range servers[:min(len(servers), maxListed)] {
		// A name in the zone itself resolves only once the zone is delegated.
		if dns.IsSubDomain(z.zone.String(), name) {
			continue
		}
		v4, v6, err := z.resolver.addresses(ctx, name)
		if err == nil && len(v4)+len(v6) == 0 {
			return name
		}
	}
	return ""
}

// setNS adds the commands that replace the zone's NS records.
func (z *zoneRun) setNS(s Step, names []string) Step {
	var targets []string
	for _, name := range names {
		targets = append(targets, quote(name+"."))
	}
	return z.publish(s.by(remedy.EditRecords).run("gdn record set %s @ NS %s", z.zone, strings.Join(targets, " ")))
}

// RecordType returns A or AAAA.
func RecordType(a netip.Addr) string {
	if a.Is4() {
		return "A"
	}
	return "AAAA"
}
