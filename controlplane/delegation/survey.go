package delegation

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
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
	began   time.Time

	// run sets the remaining fields.
	err     error
	ttl     uint32
	hasDS   bool
	answers []answer
	staleNS []string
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
	s.ttl, s.hasDS = r.ttl, r.hasDS
	// Resolvers replace the parent's NS set with the one that any of these servers returns.
	names := r.names
	for added := names; len(added) > 0; {
		if len(names) > maxNames {
			s.err = fmt.Errorf("the delegation has %d name servers, and at most %d are checked", len(names), maxNames)
			return
		}
		found := s.locateAll(ctx, added, r.glue)
		if n := len(s.answers) + len(found); n > maxAddresses {
			s.err = fmt.Errorf("the name servers have %d addresses, and at most %d are checked", n, maxAddresses)
			return
		}
		s.queryAll(ctx, found)
		s.answers = append(s.answers, found...)
		added = namedBy(found, names)
		names = slices.Concat(names, added)
	}
	for i := range s.answers {
		s.answers[i].OnlyInZone = !slices.Contains(r.names, s.answers[i].Name)
	}
	s.findStaleNS(ctx)
}

// namedBy returns the names in the NS sets of the answers, except the known ones.
func namedBy(answers []answer, known []string) (names []string) {
	for _, a := range answers {
		names = append(names, a.nameServers...)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return slices.Contains(known, name) })
}

func (s *survey) locateAll(ctx context.Context, names []string, glue []dns.RR) []answer {
	var running sync.WaitGroup
	located := make([][]answer, len(names))
	for i, name := range names {
		running.Go(func() { located[i] = s.locate(ctx, name, glue) })
	}
	running.Wait()
	return slices.Concat(located...)
}

func (s *survey) queryAll(ctx context.Context, all []answer) {
	var running sync.WaitGroup
	for i := range all {
		if all[i].Finding == "" {
			running.Go(func() { s.query(ctx, &all[i]) })
		}
	}
	running.Wait()
}

// findStaleNS looks at the NS records of a signed zone that is yet to be delegated to the nodes. They
// take effect with that delegation, so the advice to make it must wait for their correction.
func (s *survey) findStaleNS(ctx context.Context) {
	reachesNodes := slices.ContainsFunc(s.answers, func(a answer) bool { return a.proved })
	if len(s.want.Keys) == 0 || s.want.Leaving || reachesNodes || len(s.want.NameServers) > maxNames {
		return
	}
	var unseen []string
	for _, name := range s.want.NameServers {
		isProvider := slices.ContainsFunc(s.answers, func(a answer) bool { return a.Name == name && a.responded })
		switch {
		case dns.IsSubDomain(s.apex(), name):
			// The nodes may give it other addresses than the present provider does.
		case isProvider:
			s.staleNS = append(s.staleNS, name)
		default:
			unseen = append(unseen, name)
		}
	}
	found := s.locateAll(ctx, unseen, nil)
	if len(found) > maxAddresses {
		return
	}
	s.queryAll(ctx, found)
	for _, name := range unseen {
		mayServe := slices.ContainsFunc(found, func(a answer) bool { return a.Name == name && a.Finding != zonedns.Lame })
		if !mayServe {
			s.staleNS = append(s.staleNS, name)
		}
	}
}

// locate returns an entry for each address of a name server. Those to query have no finding yet.
func (s *survey) locate(ctx context.Context, name string, glue []dns.RR) []answer {
	resolved, err := s.addresses(ctx, name)
	// Resolvers use the parent's glue too, even if it is stale.
	glued := addressesIn(owned[dns.RR](glue, name))
	if all := s.at(name, slices.Concat(resolved, glued)); all != nil {
		for i := range all {
			all[i].where = whichAddress(all[i].Address, resolved, glued)
		}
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

// whichAddress returns the value of answer.where, which is empty for a name's only address.
func whichAddress(a netip.Addr, resolved, glued []netip.Addr) string {
	switch {
	case len(resolved) > 0 && !slices.Contains(resolved, a):
		return " (at the parent's glue, which differs from its address records)"
	case len(glued) > 0 && !slices.Contains(glued, a):
		return " (at an address record that differs from the parent's glue)"
	case len(resolved) > 1 || len(glued) > 1:
		return " (at one of its addresses)"
	}
	return ""
}

// at is like locate for known addresses.
func (s *survey) at(name string, addresses []netip.Addr) (all []answer) {
	slices.SortFunc(addresses, netip.Addr.Compare)
	for _, address := range slices.Compact(addresses) {
		a := answer{Server: zonedns.Server{Name: name, Address: address}}
		if !s.permits(address) {
			a.fail(zonedns.Unreachable, privateAddress)
		}
		all = append(all, a)
	}
	return all
}

// result classifies the answers. newest is the zone's serial after the queries.
func (s *survey) result(newest uint32) (d zonedns.Delegation) {
	if s.err != nil {
		return zonedns.Delegation{At: s.began, Error: s.err.Error()}
	}
	d.At, d.TTL = s.began, s.ttl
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
		if a.Finding != zonedns.Current && s.isProvedElsewhere(a) {
			a.Detail += a.where
		}
		d.TTL = max(d.TTL, a.nsTTL)
		d.Servers = append(d.Servers, a.Server)
	}
	d.StaleDS = s.hasDS && len(s.want.Keys) == 0 && d.Any(zonedns.Server.Own)
	if !d.Any(zonedns.Server.Own) {
		d.StaleNS = s.staleNS
	}
	return d
}

// isProvedElsewhere reports whether another address of the name leads to a node or secondary, and a does not.
func (s *survey) isProvedElsewhere(a answer) bool {
	return !a.proved && slices.ContainsFunc(s.answers, func(o answer) bool { return o.Name == a.Name && o.proved })
}

// lacksFamilyOf reports whether an address is silent only because the control plane seems to lack
// its IP family, and the server has responded over the other one.
func (s *survey) lacksFamilyOf(a answer) bool {
	if !a.Silent {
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
	// A node cannot identify itself if the query of isNode is lost or filtered.
	presumedNode := slices.Contains(s.fleet.Addresses, a.Address) && current
	lateSecondary := older && (s.wasOwn(a.Server) || notified)
	secondary := s.want.Transferred && (current || lateSecondary)
	switch {
	case !a.proved && !presumedNode && !secondary:
		a.fail(zonedns.Foreign, "serves another copy of the zone")
	case older:
		a.fail(zonedns.Behind, fmt.Sprintf("still serves serial %d instead of %d", a.Serial, s.want.Serial))
		a.ExpectedBy = s.expectedBy(a)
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

// nodeGrace is how long a connected node may take to load a version.
const nodeGrace = 2 * time.Minute

// expectedBy returns when a server that is behind should have caught up.
func (s *survey) expectedBy(a *answer) time.Time {
	for _, was := range s.before.Servers {
		if was.Address == a.Address && was.Serial == a.Serial && !was.ExpectedBy.IsZero() {
			return was.ExpectedBy
		}
	}
	switch {
	case slices.Contains(s.fleet.Addresses, a.Address):
		return s.began.Add(nodeGrace)
	case a.node || !s.want.Transferred:
		return s.began // nothing will update it
	}
	return s.began.Add(s.want.Poll)
}
