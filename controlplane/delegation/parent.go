package delegation

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/miekg/dns"
)

const (
	// maxAncestors limits the names above a zone that are searched for its parent. The reverse zone of
	// an IPv6 network can be many labels below its parent.
	maxAncestors = 16
	// maxParentServers limits the parent's servers that are tried.
	maxParentServers = 3
)

// referral is the parent zone's NS set for a zone. It has no names if there is no delegation.
type referral struct {
	names []string
	ttl   uint32
	glue  []dns.RR
	hasDS bool
}

// findReferral asks a server of the parent zone. A resolver would return the zone's own NS records.
func (s *survey) findReferral(ctx context.Context) (referral, error) {
	parents, err := s.parentServers(ctx)
	if err != nil {
		return referral{}, fmt.Errorf("the parent zone was not found: %w", err)
	}
	failure := errors.New("the parent zone's name servers did not answer")
	for _, name := range parents[:min(len(parents), maxParentServers)] {
		addresses, _ := s.addresses(ctx, name) // another server may resolve
		// The control plane may have only one IP family, so try one address of each.
		addresses = slices.CompactFunc(addresses, func(a, b netip.Addr) bool { return a.Is4() == b.Is4() })
		for _, address := range addresses {
			if !s.permits(address) {
				failure = errors.New("the parent zone's name server " + privateAddress)
				continue
			}
			m, err := s.exchange(ctx, address, question(s.apex(), dns.TypeNS, true))
			if err != nil {
				continue
			}
			if r, ok := s.readReferral(m, name); ok {
				return r, nil
			}
		}
	}
	return referral{}, failure
}

// parentServers returns the name servers of the closest zone above the surveyed one.
func (s *survey) parentServers(ctx context.Context) ([]string, error) {
	name := s.zone.Name
	for i := 0; i < maxAncestors && !name.IsZero(); i++ {
		name = name.Parent()
		m, err := s.resolve(ctx, name.String()+".", dns.TypeNS)
		if err != nil {
			return nil, err
		}
		if servers, _ := nameServersIn(m.Answer, name.String()); servers != nil {
			return servers, nil
		}
	}
	return nil, errors.New("the resolver returns no NS records above the zone")
}

// readReferral returns false if the response does not come from a server of the parent zone.
func (s *survey) readReferral(m *dns.Msg, parent string) (r referral, ok bool) {
	if m.Rcode != dns.RcodeSuccess {
		return r, m.Rcode == dns.RcodeNameError && m.Authoritative
	}
	r.glue = m.Extra
	if !m.Authoritative {
		r.names, r.ttl = nameServersIn(m.Ns, s.apex())
		r.hasDS = owned[*dns.DS](m.Ns, s.apex()) != nil
		return r, r.names != nil
	}
	r.names, r.ttl = nameServersIn(m.Answer, s.apex())
	servesZone := r.names != nil || owned[*dns.SOA](m.Ns, s.apex()) != nil
	if servesZone && !slices.Contains(r.names, parent) {
		// A server that has both zones answers for the child itself, so resolvers use it too.
		r.names = append(r.names, parent)
	}
	return r, true
}
