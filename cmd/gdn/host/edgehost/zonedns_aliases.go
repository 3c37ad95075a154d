package edgehost

import (
	"encoding/binary"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// aliasReports returns the transferred zones of v whose targets lead elsewhere than their state says.
func aliasReports(v *edge.View, table *zonedns.Table) (reports []zonedns.AliasReport) {
	size := 0
	for s := range table.All() {
		if !s.Transferred() {
			continue
		}
		v := v.WithUpdates(table)
		z := v.ZoneFor(s.Name.String())
		if z == nil {
			continue
		}
		targets := aliasTargets(v, z, s.Head.Aliases)
		addProxiedBindings(targets, v, z)
		if len(targets) > zonedns.MaxAliases || maps.EqualFunc(targets, s.Head.Aliases, zonedns.Alias.Equal) || !s.Holds(z.Config) {
			continue
		}
		reports = append(reports, zonedns.AliasReport{Zone: s.Name, Serial: s.Head.Serial, Targets: targets})
		for _, a := range targets {
			size += 300 + 42*len(a.Addresses)
		}
		if size > maxListBytes || len(reports) == zonedns.MaxReportItems {
			break
		}
	}
	return reports
}

// aliasTargets resolves the aliases of z. It omits a target whose addresses are unknown, which stops
// the zone's transfers. With an empty list, secondaries would deny that the alias exists.
func aliasTargets(v *edge.View, z *edge.Zone, last map[zone.Name]zonedns.Alias) map[zone.Name]zonedns.Alias {
	targets := map[zone.Name]zonedns.Alias{}
	var unknown []zone.Name
	for _, a := range z.Records.Aliases() {
		target := a.Record.Target()
		resolved, known := resolveAlias(v, &a, last[target])
		targets[target] = resolved
		if !known {
			unknown = append(unknown, target)
		}
	}
	for _, target := range unknown { // several aliases can share one
		delete(targets, target)
	}
	return targets
}

// resolveAlias follows the target of an alias. A family that does not resolve keeps the result that
// it has in last. known is false if the alias serves such a family, and there is no earlier result.
func resolveAlias(v *edge.View, alias *rrset.Alias, last zonedns.Alias) (a zonedns.Alias, known bool) {
	for _, rrtype := range []uint16{dns.TypeA, dns.TypeAAAA} {
		f, proxied := followTarget(v, alias.Target, rrtype)
		switch {
		case proxied, f.Err != nil && last.Proxied && alias.Serves(rrtype):
			return zonedns.Alias{Proxied: true}, true
		case f.Err != nil && len(last.Addresses) == 0 && alias.Serves(rrtype):
			return zonedns.Alias{}, false
		case f.Err != nil:
			ofOtherFamily := func(address netip.Addr) bool { return address.Is4() != (rrtype == dns.TypeA) }
			a.Addresses = append(a.Addresses, slices.DeleteFunc(slices.Clone(last.Addresses), ofOtherFamily)...)
			continue
		}
		for data := f.Set.Data; len(data) > 0; {
			end := 12 + int(binary.BigEndian.Uint16(data[10:]))
			address, _ := netip.AddrFromSlice(data[12:end])
			a.Addresses, data = append(a.Addresses, address), data[end:]
		}
	}
	a.Addresses = zonedns.LimitAddresses(a.Addresses)
	return a, true
}

// followTarget resolves a name in wire format, and reports whether it leads to a proxied name.
func followTarget(v *edge.View, target []byte, rrtype uint16) (f edge.Flattened, proxied bool) {
	f = v.Flatten(&rrset.Alias{Record: new(zone.Record), Target: target}, rrtype, new([rrset.MaxName]byte))
	z, offset := v.ZoneForWire(f.Name)
	if z == nil {
		return f, false
	}
	m := z.Records.Match(f.Name[:offset])
	return f, (m.Kind == rrset.Exact || m.Kind == rrset.Wildcard) && z.Records.Proxied(m.Node)
}

// addProxiedBindings adds the targets of HTTPS and SVCB records that lead to a proxied name of another
// zone, as far as there is room. Transfers omit their hints, so the serial must rise when they change.
func addProxiedBindings(targets map[zone.Name]zonedns.Alias, v *edge.View, z *edge.Zone) {
	for i := range z.Config.Records {
		r := &z.Config.Records[i]
		isBinding := uint16(r.Type) == dns.TypeHTTPS || uint16(r.Type) == dns.TypeSVCB
		if !isBinding || len(targets) >= zonedns.MaxAliases {
			continue
		}
		_, afterPriority, _ := strings.Cut(r.Content, " ")
		text, _, hasParameters := strings.Cut(afterPriority, " ")
		target, err := zone.ParseName(text)
		if err != nil || !hasParameters {
			continue
		}
		for _, rrtype := range []uint16{dns.TypeA, dns.TypeAAAA} {
			if f, proxied := followTarget(v, []byte(zonedns.Apex(target)), rrtype); proxied && f.Zone != z {
				targets[target] = zonedns.Alias{Proxied: true}
			}
		}
	}
}
