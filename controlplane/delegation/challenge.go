package delegation

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonelookup"
)

// This file looks at a DNS-01 challenge as a CA's resolver would.

const (
	// maxAliases limits the CNAME records that are followed from a challenge's name.
	maxAliases = 8
	// challengeReuse is how long a check tells the issuer which servers a zone has.
	challengeReuse = 30 * time.Second
	// challengePause separates the queries for one challenge.
	challengePause = time.Second
)

// Place is a name in a published zone.
type Place struct {
	Zone model.ZoneRow
	Name zone.Name
}

// serversOf returns a recent check of a zone, or a zero one while no checks are scheduled.
func (o *Observer) serversOf(ctx context.Context, z model.ZoneRow) (zonedns.Delegation, error) {
	if why, err := o.whyIdle(ctx); err != nil || why != "" {
		return zonedns.Delegation{}, err
	}
	d, err := o.check(ctx, z, challengeReuse)
	// One timeout must not hide the servers from every order that reuses the check.
	isUnresolved := func(s zonedns.Server) bool { return s.Finding == zonedns.Unreachable && !s.Address.IsValid() }
	missesServers := len(d.Known) > 0 && (d.Error != "" || d.Any(isUnresolved))
	if err == nil && missesServers {
		d, err = o.check(ctx, z, minPause)
	}
	if errors.Is(err, errLimited) && !d.At.IsZero() {
		return d, nil
	}
	return d, err
}

func onlyOwn(d zonedns.Delegation) bool {
	return d.Any(zonedns.Server.Own) && !d.Any(zonedns.Server.Foreign)
}

// Follow returns where the CNAME records of a challenge's name end, if that is in a published zone of
// the same workspace. Otherwise it returns from.
func (o *Observer) Follow(ctx context.Context, from Place) (Place, error) {
	live, err := o.cfg.Platform.Live(ctx)
	if err != nil {
		return from, err
	}
	d, err := o.serversOf(ctx, from.Zone)
	if err != nil {
		return from, err
	}
	var next zone.Name
	if !onlyOwn(d) {
		next = o.delegatedAlias(ctx, d, from)
	}
	if next.IsZero() {
		next = hostedAlias(live, from)
	}
	for i := 0; i < maxAliases && !next.IsZero(); i++ {
		at, hosted, err := o.placeOf(ctx, live, from.Zone.Workspace, next)
		if err != nil {
			return from, err
		}
		if !hosted {
			next = o.publicAlias(ctx, next)
			continue
		}
		if next = hostedAlias(live, at); next.IsZero() {
			return at, nil
		}
	}
	return from, nil
}

// delegatedAlias returns the target of the CNAME record that any name server of a place has, or zero.
// The resolver may have cached a denial, or have a private view of the domain. It is therefore queried
// only if no server answers for the name.
func (o *Observer) delegatedAlias(ctx context.Context, d zonedns.Delegation, at Place) (target zone.Name) {
	servers := slices.DeleteFunc(slices.Clone(d.Servers), func(s zonedns.Server) bool { return !s.Own() && !s.Foreign() })
	if len(servers) == 0 || !o.budget.spend(at.Zone.Workspace+" aliases") {
		return o.publicAlias(ctx, at.Name)
	}
	answered := false
	for _, m := range o.queryEach(ctx, servers, at.Name.String(), dns.TypeCNAME) {
		if m != nil {
			answered = true
			target = cmp.Or(target, aliasIn(m, at.Name))
		}
	}
	if !answered {
		return o.publicAlias(ctx, at.Name)
	}
	return target
}

// publicAlias returns the target of a name's CNAME record, or zero if the resolver finds none.
func (o *Observer) publicAlias(ctx context.Context, name zone.Name) (target zone.Name) {
	m, err := o.cfg.Internet.resolve(ctx, name.String(), dns.TypeCNAME)
	if err != nil { // missing an alias would fail the validation
		m, err = o.cfg.Internet.resolve(ctx, name.String(), dns.TypeCNAME)
	}
	if err != nil {
		return target
	}
	return aliasIn(m, name)
}

func aliasIn(m *dns.Msg, name zone.Name) (target zone.Name) {
	for _, r := range owned[*dns.CNAME](m.Answer, name.String()) {
		target, _ = zone.ParseName(plain(r.Target)) // no zone has an invalid name
	}
	return target
}

// hostedAlias is like publicAlias for the published records. A challenge replaces a wildcard's CNAME.
func hostedAlias(live *snapshot.Snapshot, at Place) (target zone.Name) {
	z := model.ZoneIn(live, at.Zone.ID)
	if z == nil {
		return target
	}
	index := zonelookup.New(z)
	for _, r := range index.Saved(at.Name) {
		if index.IsServedCNAME(r) {
			target = r.Target()
		}
	}
	return target
}

// placeOf finds the closest published zone of a workspace that contains a name.
func (o *Observer) placeOf(ctx context.Context, live *snapshot.Snapshot, workspace string, name zone.Name) (_ Place, ok bool, _ error) {
	for apex := name; !apex.IsZero(); apex = apex.Parent() {
		row, err := o.cfg.Directory.ZoneByName(ctx, workspace, apex)
		if errors.Is(err, model.ErrNotFound) {
			continue
		}
		if err != nil {
			return Place{}, false, err
		}
		if z := model.ZoneIn(live, row.ID); z != nil {
			row.Workspace = workspace
			return Place{row, name}, !zonelookup.New(z).Delegated(name), nil
		}
	}
	return Place{}, false, nil
}

// AwaitChallenge waits until the name servers of a challenge return its value. It returns those that
// still answer without it after the timeout. to is the result of Follow.
func (o *Observer) AwaitChallenge(ctx context.Context, from, to Place, value string, timeout time.Duration) ([]string, error) {
	aliased := to.Name != from.Name
	end := time.Now().Add(timeout)
	lacking, err := o.awaitAt(ctx, from, value, aliased, end)
	if err != nil || lacking != nil || !aliased {
		return lacking, err
	}
	return o.awaitAt(ctx, to, value, false, end)
}

// awaitAt waits for the servers of one place. If aliased is set, a CNAME record leads to the value too.
func (o *Observer) awaitAt(ctx context.Context, at Place, value string, aliased bool, end time.Time) ([]string, error) {
	d, err := o.serversOf(ctx, at.Zone)
	if err != nil {
		return nil, err
	}
	want, err := o.cfg.Platform.Expect(ctx, at.Zone)
	if err != nil || want == nil {
		return nil, err
	}
	// Waiting cannot help a zone that is served elsewhere, and the CA may see it differently. But a
	// secondary looks like another provider until it has been seen with the current serial.
	if !d.Any(zonedns.Server.Own) && !want.Transferred {
		return nil, nil
	}
	d.Servers = slices.DeleteFunc(slices.Clone(d.Servers), func(s zonedns.Server) bool {
		mayNotQuery := s.Finding == zonedns.Unreachable && !s.Silent
		return mayNotQuery || !s.Address.IsValid()
	})
	for len(d.Servers) > 0 {
		if o.budget.spend(at.Zone.Workspace + " challenges") {
			d.Servers = o.lacking(ctx, d.Servers, at.Name.String(), value, aliased)
		}
		if ctx.Err() != nil {
			return nil, ctx.Err() // the servers may not have had the time to respond
		}
		if len(d.Servers) == 0 || time.Until(end) < challengePause || !wait.Sleep(ctx, challengePause) {
			break
		}
	}
	return d.Names(func(zonedns.Server) bool { return true }), nil
}

// lacking returns the servers that would make a validation fail. Resolvers skip those that are silent
// or lame, and follow a referral.
func (o *Observer) lacking(ctx context.Context, servers []zonedns.Server, name, value string, aliased bool) (found []zonedns.Server) {
	for i, m := range o.queryEach(ctx, servers, name, dns.TypeTXT) {
		if m == nil {
			continue
		}
		hasValue := slices.ContainsFunc(owned[*dns.TXT](m.Answer, name), func(r *dns.TXT) bool { return slices.Contains(r.Txt, value) })
		leadsToValue := aliased && owned[*dns.CNAME](m.Answer, name) != nil
		if !hasValue && !leadsToValue {
			found = append(found, servers[i])
		}
	}
	return found
}

// queryEach returns the authoritative response of each server, or nil for one that gives none.
func (o *Observer) queryEach(ctx context.Context, servers []zonedns.Server, name string, qtype uint16) []*dns.Msg {
	responses := make([]*dns.Msg, len(servers))
	var running sync.WaitGroup
	for i, s := range servers {
		running.Go(func() {
			m, err := o.cfg.Internet.exchange(ctx, s.Address, question(name, qtype, false))
			// A server that is only busy will answer the CA, so it must be silent twice to be skipped.
			if err != nil && !s.Silent {
				m, err = o.cfg.Internet.exchange(ctx, s.Address, question(name, qtype, false))
			}
			if err == nil && m.Authoritative {
				responses[i] = m
			}
		})
	}
	running.Wait()
	return responses
}

// Reach reports whether queries for a challenge would reach the nodes. Other servers are not
// conclusive, because they may delegate just that name to the nodes.
func (o *Observer) Reach(ctx context.Context, from Place) (certstate.Reach, error) {
	to, err := o.Follow(ctx, from)
	if err != nil {
		return certstate.Reach{}, err
	}
	d, err := o.serversOf(ctx, to.Zone)
	if err != nil {
		return certstate.Reach{}, err
	}
	reach := certstate.Reach{Verdict: certstate.Reached, Targets: d.Names(func(zonedns.Server) bool { return true })}
	if !onlyOwn(d) {
		reach.Verdict, reach.Detail = certstate.Unknown, "for "+to.Zone.Name.String()+", "+d.Reason()
	}
	if to.Name == from.Name && d.Any(zonedns.Server.Foreign) {
		reach.Detail += "; to keep that provider, add the record " + from.Name.String() +
			" CNAME TARGET there, where TARGET is an unused name in a delegated zone of this workspace"
	}
	if reach.Targets == nil {
		// A control plane that cannot query the parent zone still sees a switch in its resolver's answers.
		apex := to.Zone.Name.String()
		if m, err := o.cfg.Internet.resolve(ctx, apex, dns.TypeNS); err == nil {
			reach.Targets, _ = nameServersIn(m.Answer, apex)
		}
	}
	return reach, nil
}
