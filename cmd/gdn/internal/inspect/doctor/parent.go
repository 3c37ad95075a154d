package doctor

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/zone"
)

// LookupDS returns the function with which a control plane observes the DS set of a zone. Its errors
// do not name the resolvers.
func LookupDS(resolvers []netip.AddrPort, n network.Network) func(context.Context, zone.Name) ([]zonedns.DS, uint32, error) {
	return func(ctx context.Context, apex zone.Name) ([]zonedns.DS, uint32, error) {
		r := newResolver(resolvers, true)
		r.signatures = true
		m, err := r.lookup(network.NewContext(ctx, n), apex.String(), dns.TypeDS)
		if err != nil {
			return nil, 0, err
		}
		return parentDS(m, apex.String())
	}
}

// parentDS returns the DS set in a response, and how long it may be cached.
func parentDS(m *dns.Msg, apex string) (set []zonedns.DS, ttl uint32, err error) {
	for _, ds := range owned[*dns.DS](m.Answer, apex) {
		set, ttl = append(set, zonedns.DSOf(ds)), max(ttl, ds.Hdr.Ttl)
	}
	// A cache counts the TTL down, but the signature has the original one.
	for _, sig := range owned[*dns.RRSIG](m.Answer, apex) {
		ttl = max(ttl, sig.OrigTtl)
	}
	if set != nil {
		return set, ttl, nil
	}
	// Some forwarders drop DS records. Only the parent's SOA shows that there are none.
	soas := records[*dns.SOA](m.Ns)
	i := slices.IndexFunc(soas, func(soa *dns.SOA) bool {
		return plain(soa.Hdr.Name) != apex && dns.IsSubDomain(soa.Hdr.Name, apex+".")
	})
	if i < 0 || len(m.Answer) > 0 {
		return nil, 0, errors.New("the resolver's answer does not come from the parent zone; set GUARDYN_ALIAS_RESOLVERS to a recursive resolver that supports DNSSEC")
	}
	return nil, soas[i].Minttl, nil
}
