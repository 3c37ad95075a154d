package delegation

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// queryTimeout limits one attempt of a query to a name server.
const queryTimeout = 2 * time.Second

var errNoResolver = errors.New("the control plane has no resolver")

// Internet is the control plane's access to DNS.
type Internet struct {
	// Resolve asks a recursive resolver for records and their signatures, without validation. The
	// response is NOERROR or NXDOMAIN. Errors must not name the resolver.
	Resolve func(ctx context.Context, name string, qtype uint16) (*dns.Msg, error)
	// Chosen is set if an operator has named the resolver.
	Chosen bool
	// Network carries the queries to name servers. It may be nil.
	Network network.Network
}

func (n Internet) resolve(ctx context.Context, name string, qtype uint16) (*dns.Msg, error) {
	if n.Resolve == nil {
		return nil, errNoResolver
	}
	return n.Resolve(ctx, name, qtype)
}

// exchange sends a query to a name server. It tries TCP after a lost or truncated response, which
// also gets past response rate limiting.
func (n Internet) exchange(ctx context.Context, to netip.Addr, query *dns.Msg) (response *dns.Msg, err error) {
	query.RecursionDesired = false
	for _, protocol := range []string{"udp", "tcp"} {
		attempt, cancel := context.WithTimeout(network.NewContext(ctx, n.Network), queryTimeout)
		response, err = network.ExchangeDNS(attempt, protocol, netip.AddrPortFrom(to, 53).String(), query)
		cancel()
		if err == nil && !response.Truncated {
			break
		}
	}
	return response, err
}

func question(name string, qtype uint16, signatures bool) *dns.Msg {
	return new(dns.Msg).SetQuestion(dns.Fqdn(name), qtype).SetEdns0(1232, signatures)
}

// addresses resolves a name server's name. It returns what it has found even with an error.
func (n Internet) addresses(ctx context.Context, name string) (all []netip.Addr, _ error) {
	for _, qtype := range []uint16{dns.TypeA, dns.TypeAAAA} {
		m, err := n.resolve(ctx, name, qtype)
		if err != nil {
			return all, err
		}
		all = append(all, addressesIn(m.Answer)...)
	}
	return all, nil
}

func addressesIn(section []dns.RR) (all []netip.Addr) {
	for _, rr := range section {
		var raw []byte
		switch r := rr.(type) {
		case *dns.A:
			raw = r.A.To4()
		case *dns.AAAA:
			raw = r.AAAA
		}
		if a, ok := netip.AddrFromSlice(raw); ok {
			all = append(all, a)
		}
	}
	return all
}

func (n Internet) lookupDS(ctx context.Context, name zone.Name) (set []zonedns.DS, ttl uint32, _ error) {
	apex := name.String()
	m, err := n.resolve(ctx, apex, dns.TypeDS)
	if err != nil {
		return nil, 0, err
	}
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
	for _, rr := range m.Ns {
		owner := rr.Header().Name
		above := plain(owner) != apex && dns.IsSubDomain(owner, apex+".")
		if soa, ok := rr.(*dns.SOA); ok && above && len(m.Answer) == 0 {
			return nil, soa.Minttl, nil
		}
	}
	return nil, 0, errors.New("the resolver's answer does not come from the parent zone; set GUARDYN_ALIAS_RESOLVERS to a recursive resolver that supports DNSSEC")
}

// owned returns the records of one type in a section that belong to name.
func owned[T dns.RR](section []dns.RR, name string) (all []T) {
	for _, rr := range section {
		if record, ok := rr.(T); ok && plain(rr.Header().Name) == name {
			all = append(all, record)
		}
	}
	return all
}

// nameServersIn returns the sorted targets of a name's NS records, and their longest TTL.
func nameServersIn(section []dns.RR, name string) (targets []string, ttl uint32) {
	for _, ns := range owned[*dns.NS](section, name) {
		targets = append(targets, plain(ns.Ns))
		ttl = max(ttl, ns.Hdr.Ttl)
	}
	slices.Sort(targets)
	return slices.Compact(targets), ttl
}

// plain returns a name in lower case without its final dot.
func plain(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }
