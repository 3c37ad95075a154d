package delegation

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
)

const (
	// checkTimeout limits all queries of a check.
	checkTimeout = 15 * time.Second
	// maxNames and maxAddresses limit the servers of a delegation. A larger one is not checked.
	maxNames     = 13
	maxAddresses = 32
)

const privateAddress = "has a private address that the control plane may not query"

// survey is one check of a zone.
type survey struct {
	Internet
	zone    model.ZoneRow
	want    Expected
	fleet   Fleet
	allowed []netip.Prefix
	before  zonedns.Delegation

	// run sets the remaining fields.
	err     error
	ttl     uint32
	hasDS   bool
	answers []answer
}

func (s *survey) apex() string { return s.zone.Name.String() }

// permits applies the guard on origins, because a tenant can point a name server's name anywhere.
func (s *survey) permits(a netip.Addr) bool {
	if !a.IsLoopback() && slices.Contains(s.fleet.Addresses, a) {
		return true
	}
	return originguard.Check(a, s.allowed) == nil && !s.fleet.Grants.Denies(a, s.zone.Workspace)
}

// run sends the queries.
func (s *survey) run(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	r, err := s.findReferral(ctx)
	if err != nil {
		s.err = err
		return
	}
	if len(r.names) > maxNames {
		s.err = fmt.Errorf("the delegation has %d name servers, and at most %d are checked", len(r.names), maxNames)
		return
	}
	var running sync.WaitGroup
	located := make([][]answer, len(r.names))
	for i, name := range r.names {
		running.Go(func() { located[i] = s.locate(ctx, name, r.glue) })
	}
	running.Wait()
	s.ttl, s.hasDS, s.answers = r.ttl, r.hasDS, slices.Concat(located...)
	if len(s.answers) > maxAddresses {
		s.err = fmt.Errorf("the name servers have %d addresses, and at most %d are checked", len(s.answers), maxAddresses)
		return
	}
	for i := range s.answers {
		if s.answers[i].Finding == "" {
			running.Go(func() { s.query(ctx, &s.answers[i]) })
		}
	}
	running.Wait()
}

// locate returns an entry for each address of a name server. Those to query have no finding yet.
func (s *survey) locate(ctx context.Context, name string, glue []dns.RR) (all []answer) {
	addresses, err := s.addresses(ctx, name)
	// Resolvers use the parent's glue too, even if it is stale.
	addresses = append(addresses, addressesIn(owned[dns.RR](glue, name))...)
	slices.SortFunc(addresses, netip.Addr.Compare)
	for _, address := range slices.Compact(addresses) {
		a := answer{Server: zonedns.Server{Name: name, Address: address}}
		if !s.permits(address) {
			a.fail(zonedns.Unreachable, privateAddress)
		}
		all = append(all, a)
	}
	if all != nil {
		return all
	}
	a := answer{Server: zonedns.Server{Name: name}}
	if err != nil {
		a.fail(zonedns.Unreachable, "could not be resolved")
	} else {
		a.fail(zonedns.Lame, "has no address")
	}
	return []answer{a}
}

// result classifies the answers. newest is the zone's serial after the queries.
func (s *survey) result(newest uint32) (d zonedns.Delegation) {
	if s.err != nil {
		return zonedns.Delegation{Error: s.err.Error()}
	}
	d.TTL = s.ttl
	for _, a := range s.answers {
		if s.lacksFamilyOf(a) {
			d.Omitted = "no server could be reached over IPv6"
			if a.Address.Is4() {
				d.Omitted = "no server could be reached over IPv4"
			}
			continue
		}
		if a.Finding == "" {
			s.classify(&a, newest)
		}
		d.TTL = max(d.TTL, a.nsTTL)
		d.Servers = append(d.Servers, a.Server)
	}
	d.StaleDS = s.hasDS && len(s.want.Keys) == 0 && slices.ContainsFunc(d.Servers, zonedns.Server.Own)
	return d
}

// lacksFamilyOf reports whether an address is silent only because the control plane seems to lack
// its IP family, and the server has responded over the other one.
func (s *survey) lacksFamilyOf(a answer) bool {
	if !a.silent {
		return false
	}
	familyWorks := slices.ContainsFunc(s.answers, func(o answer) bool { return o.responded && o.Address.Is4() == a.Address.Is4() })
	serverWorks := slices.ContainsFunc(s.answers, func(o answer) bool { return o.responded && o.Name == a.Name })
	return serverWorks && !familyWorks
}

// classify decides whose copy of the zone a server has. An equal serial proves little on its own,
// because some providers always use 1, as nodes do for the first version.
func (s *survey) classify(a *answer, newest uint32) {
	older := zonedns.SerialAfter(s.want.Serial, a.Serial)
	current := !older && !zonedns.SerialAfter(a.Serial, newest)
	notified := slices.Contains(s.want.Notified, netip.AddrPortFrom(a.Address, 53))
	// Nodes of earlier releases cannot identify themselves.
	earlierNode := slices.Contains(s.fleet.Addresses, a.Address) && current
	lateSecondary := older && (s.wasOwn(a.Server) || notified)
	secondary := s.want.Transferred && (current || lateSecondary)
	switch {
	case !a.proved && !earlierNode && !secondary:
		a.fail(zonedns.Foreign, "serves another copy of the zone")
	case older:
		a.fail(zonedns.Behind, fmt.Sprintf("still serves serial %d instead of %d", a.Serial, s.want.Serial))
	default:
		a.Finding = zonedns.Current
	}
}

// wasOwn reports whether a server was a node or secondary when it last answered.
func (s *survey) wasOwn(server zonedns.Server) bool {
	sameAddress := slices.ContainsFunc(s.before.Servers, func(o zonedns.Server) bool { return o.Address == server.Address && !o.Foreign() })
	knownName := slices.Contains(s.before.Known, zonedns.KnownServer{Name: server.Name, Own: true})
	return knownName && (sameAddress || s.before.Error != "")
}
