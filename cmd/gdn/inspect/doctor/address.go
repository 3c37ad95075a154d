package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// show lists addresses from the resolver.
func (z *zoneRun) show(addresses []netip.Addr) string {
	var texts []string
	for _, a := range addresses {
		if z.conceals() && !z.isNode(a) && originguard.Check(a, nil) != nil {
			texts = append(texts, "a private address")
		} else {
			texts = append(texts, a.String())
		}
	}
	return list(slices.Compact(texts), ", ")
}

func (z *zoneRun) strangers(addresses []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addresses), z.isNode)
}

// resolve looks up the addresses that visitors get.
func (h *host) resolve(ctx context.Context) Step {
	v4, v6, err := h.resolver.addresses(ctx, h.name.String())
	h.addresses = slices.Concat(v4, v6)
	if err != nil {
		return unchecked(err)
	}
	return Step{Status: OK}
}

// validate repeats the lookup of the A records with DNSSEC validation, as a visitor's resolver does.
func (h *host) validate(ctx context.Context) Step {
	validated, err := h.resolver.query(ctx, h.name.String(), dns.TypeA, true)
	if errors.Is(err, errServerFailure) {
		return Warning.saying("the resolver returns SERVFAIL unless validation is off").
			fix("repair DNSSEC for this name and any target of its CNAME; after a repair, wait until the resolver's cached failure expires")
	}
	if err != nil {
		return unchecked(err)
	}
	if aliases := records[*dns.CNAME](validated.Answer); aliases != nil {
		h.target = plain(aliases[len(aliases)-1].Target)
	}
	return Step{Status: OK}
}

// checkAddresses checks that a site's name leads to the nodes. Its AAAA records are a step of their
// own, because they are easily left behind and affect only some visitors.
func (h *host) checkAddresses() (address, ipv6 Step) {
	v4, v6 := filter(h.addresses, netip.Addr.Is4), filter(h.addresses, netip.Addr.Is6)
	ipv6 = OK.saying("there is no AAAA record")
	if len(v6) > 0 {
		ipv6 = h.checkFamily(v6)
	}
	switch {
	case len(v4) > 0:
		return h.checkFamily(v4), ipv6
	case len(v6) == 0 && h.target != "":
		return h.point(Failed.saying("the name is a CNAME to %s, which has no A or AAAA record", h.target)), ipv6
	case len(v6) == 0:
		return h.point(Failed.saying("the name has no A or AAAA record")), ipv6
	}
	onlyIPv6 := Warning.saying("the name has no A record, so visitors without IPv6 cannot connect").
		fix("unless that is intended, publish an IPv4 address of the nodes for %s", h.owner)
	return worse(ipv6, onlyIPv6), ipv6
}

// checkFamily judges the A or the AAAA records. An address counts if a node reports it, or if a node
// responded at it.
func (h *host) checkFamily(addresses []netip.Addr) Step {
	worst := OK.saying("resolves to the nodes: %s", h.show(addresses))
	if widestScope(addresses) != anywhere {
		worst.Observed += ", which only visitors on the same network can reach"
	}
	for _, a := range h.strangers(addresses) {
		worst = worse(worst, h.checkStranger(a))
	}
	return worst
}

// checkStranger judges a published address that no node reports.
func (h *host) checkStranger(a netip.Addr) Step {
	record := fmt.Sprintf("the %s record names %s", RecordType(a), h.show([]netip.Addr{a}))
	e := h.publishedAt(a)
	tried := e != nil && !e.http.probe.noRoute()
	someReported := len(h.nodes.Addresses) > 0
	// A proxy in front of the nodes has addresses of its own, and may respond to the probe itself.
	wrong := Failed
	if len(h.settings.TrustedProxies) > 0 {
		wrong = Warning
	}
	switch {
	case tried && e.reachesNode() && someReported && scopeOf(a) < widestScope(h.nodes.Addresses):
		return h.point(Warning.saying("%s, which only visitors on the same network can reach", record))
	case tried && e.reachesNode():
		return Step{Status: OK}
	case scopeOf(a) == unusable:
		return h.point(Failed.saying("%s, which no visitor can connect to", record))
	case tried && someReported && !h.servesOtherPage(e):
		// Nothing shows whether the record is wrong, or the device at its address.
		s := h.point(wrong.saying("%s, which is not a node", record))
		s = s.otherwise("if %s is a router or proxy in front of the nodes, make it pass ports 80 and 443 to them instead, "+
			"with the PROXY protocol on both sides or on neither", h.show([]netip.Addr{a}))
		return s
	case h.knowsAllAddresses(), tried && someReported:
		return h.point(wrong.saying("%s, which is not a node", record))
	case h.isOnlyNode([]netip.Addr{a}):
		return Step{Status: OK} // checkConnections judges its ports
	case tried && h.servesOtherPage(e):
		return h.point(wrong.saying("%s, where another server responds", record))
	case tried:
		return h.point(Warning.saying("%s, which is not known to lead to a node", record))
	case a.Is6() && h.nodeIsHere():
		// Unlike IPv4 addresses, IPv6 addresses are rarely translated.
		return Warning.saying("%s, which is not an address of the node's machine", record).
			fix("unless it is forwarded to the node, delete the AAAA record of %s at the DNS provider", h.owner)
	}
	return Skipped.saying("%s, but not every node reports addresses to compare (GUARDYN_EDGE_ADDRESSES)", record)
}

func (z *zoneRun) knowsAllAddresses() bool {
	return len(z.nodes.Addresses) > 0 && z.nodes.NodesWithoutAddresses == 0
}

// servesOtherPage reports whether the first page works at e, but differs from the one at a node.
func (h *host) servesOtherPage(e *entrance) bool {
	outside, _ := h.worstVisit("/", e)
	inside, found := h.worstVisit("/", filter(h.nearest, (*entrance).reachesNode)...)
	return found && outside.outcome.Status == OK && outside.last().digest != inside.last().digest
}

// nodeIsHere reports whether the fleet is one node on this machine, as with a standalone server.
func (z *zoneRun) nodeIsHere() bool {
	if !z.Local || z.nodes.Nodes != 1 || len(z.nodes.Listeners) == 0 {
		return false
	}
	listener, _ := netip.ParseAddrPort(z.nodes.Listeners[0].HTTP)
	return listener.Addr().IsLoopback()
}

// isOnlyNode reports whether nodeIsHere, and all addresses belong to this machine.
func (z *zoneRun) isOnlyNode(addresses []netip.Addr) bool {
	interfaces, _ := net.InterfaceAddrs() // without a list, no address is confirmed
	var own []netip.Addr
	for _, a := range interfaces {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, prefix.Addr())
		}
	}
	return z.nodeIsHere() && !slices.ContainsFunc(addresses, func(a netip.Addr) bool { return !slices.Contains(own, a) })
}

// point sets the fix that makes the name resolve to the nodes.
func (h *host) point(s Step) Step {
	switch {
	case len(h.nodes.Addresses) == 0 && h.delegated:
		return h.askOperator(s, "set GUARDYN_EDGE_ADDRESSES on the nodes")
	case !h.knowsAllAddresses() && !h.delegated && len(h.addresses) > 0:
		return s.fix("at the DNS provider, give that record of %s the public address of a node, or delete it; "+
			"if the address is right, forward its ports 80 and 443 to a node", h.owner)
	case len(h.nodes.Addresses) == 0:
		return s.fix("at the DNS provider, add an A record for %s with the public address of a node", h.owner)
	case h.delegated && !h.hasProxiedRecord() && len(h.site.Config.Origins) > 0:
		return h.publish(s.fix("give the site a proxied record").by(remedy.EditSite).run("gdn site set %s%s --replace", quote(h.owner), originFlags(h.site.Config.Origins)))
	case h.delegated:
		return s.fix("the zone is delegated to the nodes, so wait until the resolver's cached answer expires")
	}
	var wanted []string
	for _, a := range h.widestAddresses() {
		wanted = append(wanted, fmt.Sprint(RecordType(a), " ", a))
	}
	return s.fix("at the DNS provider, replace all A, AAAA and CNAME records of %s with: %s", h.owner, list(wanted, ", "))
}

// widestAddresses omits the nodes' private addresses if they also have public ones.
func (z *zoneRun) widestAddresses() []netip.Addr {
	widest := widestScope(z.nodes.Addresses)
	return filter(z.nodes.Addresses, func(a netip.Addr) bool { return scopeOf(a) == widest })
}

func originFlags(origins []string) (flags string) {
	for _, o := range origins {
		flags += " --origin " + quote(o)
	}
	return flags
}

// checkRecords checks that resolvers return the saved records of a name that is not proxied.
func (h *host) checkRecords(ctx context.Context) Step {
	var saved []netip.Addr
	for _, r := range h.records {
		if a, err := netip.ParseAddr(r.Content); err == nil && (r.Type == "A" || r.Type == "AAAA") {
			saved = append(saved, a)
		}
	}
	if saved == nil && !slices.ContainsFunc(h.records, func(r client.Record) bool { return r.Type == "CNAME" || r.Type == "ALIAS" }) {
		return h.checkType(ctx, h.records[0].Type)
	}
	v4, v6, err := h.resolver.addresses(ctx, h.name.String())
	if err != nil {
		return unchecked(err)
	}
	all := slices.Concat(v4, v6)
	slices.SortFunc(saved, netip.Addr.Compare)
	switch {
	case len(all) == 0 && h.records[0].Type == "CNAME":
		return h.checkCNAME(ctx)
	case len(all) == 0 && saved == nil:
		return h.checkType(ctx, h.records[0].Type)
	case len(all) == 0:
		return h.differs("the name has no A or AAAA record")
	case len(h.strangers(all)) == 0 && !slices.Contains(h.nodes.NameServers, h.name.String()):
		return h.addSite(Warning.saying("resolves to the nodes, which have no site for it and respond with 404"))
	case saved != nil && !slices.Equal(all, saved):
		return h.differs(fmt.Sprintf("resolves to %s instead of the saved %s", h.show(all), list(saved, ", ")))
	}
	return OK.saying("resolves to %s", h.show(all))
}

// checkType checks that resolvers return some record of a type.
func (h *host) checkType(ctx context.Context, rrtype string) Step {
	qtype, ok := dns.StringToType[rrtype]
	if !ok {
		qtype = dns.TypeA // an alias
	}
	m, err := h.resolver.lookup(ctx, h.name.String(), qtype)
	switch {
	case err != nil:
		return unchecked(err)
	case !slices.ContainsFunc(m.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype == qtype }):
		return h.differs(fmt.Sprintf("the resolver returns no %s record", dns.Type(qtype)))
	}
	return OK.saying("the resolver returns a record of type %s", dns.Type(qtype))
}

func (h *host) differs(observed string) Step {
	if h.elsewhere {
		return Failed.saying("%s", observed).fix("the records saved here are not used; change them at the DNS provider, or delegate the zone to the nodes")
	}
	return Warning.saying("%s", observed).fix("publish any saved edits, and wait until the resolver's cached answer expires")
}
