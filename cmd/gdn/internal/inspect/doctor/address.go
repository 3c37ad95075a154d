package doctor

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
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

// checkAddresses checks that a site's name leads to the nodes. Its AAAA records are a step of their
// own, because they are easily left behind and affect only some visitors.
func (h *host) checkAddresses(ctx context.Context) (address, ipv6 Step) {
	v4, v6, err := h.resolver.addresses(ctx, h.name.String())
	if err != nil {
		return unchecked(err), unchecked(err)
	}
	all := slices.Concat(v4, v6)
	// A proxy in front of the nodes has addresses of its own.
	wrong := Failed
	if len(h.settings.TrustedProxies) > 0 {
		wrong = Warning
	}
	first := v4
	if len(v4) == 0 {
		first = v6
	}
	switch {
	case len(all) == 0:
		address = h.point(Failed.saying("the name has no A or AAAA record"))
	case len(h.nodes.Addresses) == 0 && h.isOnlyNode(first):
		address = OK.saying("resolves to the node's machine: %s", h.show(first))
	case len(h.nodes.Addresses) == 0:
		address = Skipped.saying("resolves to %s, but the nodes report no addresses to compare (GUARDYN_EDGE_ADDRESSES)", h.show(all))
	case len(h.strangers(first)) > 0:
		address = h.point(wrong.saying("resolves to %s, which is not a node", h.show(h.strangers(first))))
	default:
		address = OK.saying("resolves to the nodes: %s", h.show(first))
	}
	switch {
	case len(v6) == 0:
		ipv6 = OK.saying("there is no AAAA record")
	case len(h.nodes.Addresses) == 0 && h.isOnlyNode(v6):
		ipv6 = OK.saying("resolves to the node's machine: %s", h.show(v6))
	case len(h.nodes.Addresses) == 0 && h.nodeIsHere():
		// Unlike IPv4 addresses, IPv6 addresses are rarely translated.
		ipv6 = Warning.saying("the AAAA record %s is not an address of the node's machine", h.show(v6)).
			fix("unless it is forwarded to the node, delete the AAAA record of %s at the DNS provider", h.owner)
	case len(h.nodes.Addresses) == 0:
		ipv6 = Skipped.saying("resolves to %s, but the nodes report no addresses to compare", h.show(v6))
	case len(h.strangers(v6)) > 0:
		ipv6 = h.point(wrong.saying("the AAAA record %s is not a node, so IPv6 visitors and CAs reach another server", h.show(h.strangers(v6))))
	default:
		ipv6 = OK.saying("resolves to the nodes: %s", h.show(v6))
	}
	return address, ipv6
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
	case len(h.nodes.Addresses) == 0:
		return s.fix("at the DNS provider, add an A record for %s with the public address of a node", h.owner)
	case h.delegated && !h.hasProxiedRecord() && len(h.site.Config.Origins) > 0:
		return h.publish(s.fix("give the site a proxied record").run("gdn site set %s%s --replace", quote(h.owner), originFlags(h.site.Config.Origins)))
	case h.delegated:
		return s.fix("the zone is delegated to the nodes, so wait until the resolver's cached answer expires")
	}
	var wanted []string
	for _, a := range h.nodes.Addresses {
		wanted = append(wanted, fmt.Sprint(RecordType(a), " ", a))
	}
	return s.fix("at the DNS provider, replace all A, AAAA and CNAME records of %s with: %s", h.owner, list(wanted, ", "))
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
