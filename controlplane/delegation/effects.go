package delegation

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// predictTimeout limits all lookups and queries for one change. A server that has not been confirmed
// by then needs consent.
const predictTimeout = 3 * time.Second

// updateTimeout replaces predictTimeout for a dynamic update, whose client may give up after 2 s.
const updateTimeout = time.Second

// Effects returns how a change would keep resolvers from reaching the nodes. Replay cannot show that,
// because the nodes would still give the right answers.
func (o *Observer) Effects(ctx context.Context, live, next *snapshot.Snapshot) ([]evidence.ImpactEffect, error) {
	if live == nil {
		return nil, nil
	}
	edits := editsBetween(live, next)
	if edits == nil {
		return nil, nil
	}
	moves, err := o.movesIn(ctx, edits)
	if err != nil {
		return nil, err
	}
	renamed := slices.DeleteFunc(slices.Clone(edits), func(e edit) bool { return !e.changesNameServers() })
	if len(moves)+len(renamed) == 0 {
		return nil, nil
	}

	p := &prediction{Observer: o, live: live, deadline: time.Now().Add(predictTimeout)}
	return p.run(ctx, next.Delta(live).Changed, moves, renamed)
}

// UpdateEffects is like Effects for dynamic updates of one zone, which cannot edit its NS records. It
// skips the name servers that may be moved. Unless another one is moved, it sends no query.
func (o *Observer) UpdateEffects(ctx context.Context, before, after *zone.Zone, mayMove func(zone.Name) bool) ([]evidence.ImpactEffect, error) {
	moves, err := o.movesIn(ctx, []edit{{before, after}})
	moves = slices.DeleteFunc(moves, func(m move) bool { return mayMove(m.name) })
	if err != nil || len(moves) == 0 {
		return nil, err
	}
	live, err := o.cfg.Platform.Live(ctx)
	if err != nil || live == nil {
		return nil, err
	}
	p := &prediction{Observer: o, live: live, deadline: time.Now().Add(updateTimeout)}
	return p.run(ctx, []*zone.Zone{after}, moves, nil)
}

func (p *prediction) run(ctx context.Context, changed []*zone.Zone, moves []move, renamed []edit) ([]evidence.ImpactEffect, error) {
	p.resolved = map[zone.Name][]netip.Addr{}
	if err := p.read(ctx, changed, moves, renamed); err != nil {
		return nil, err
	}
	for _, m := range moves {
		if err := p.addMove(ctx, m); err != nil {
			return nil, err
		}
	}
	for _, e := range renamed {
		if err := p.addNameServers(ctx, e); err != nil {
			return nil, err
		}
	}
	return p.effects, nil
}

// prediction is one call of Effects or UpdateEffects.
type prediction struct {
	*Observer
	live     *snapshot.Snapshot
	deadline time.Time

	nodes    Fleet
	checks   map[zone.ID]zonedns.Delegation
	owners   map[zone.ID]string
	changed  map[zone.Name]*zone.Zone // the new forms
	resolved map[zone.Name][]netip.Addr
	effects  []evidence.ImpactEffect
}

func (p *prediction) read(ctx context.Context, changed []*zone.Zone, moves []move, renamed []edit) (err error) {
	var ids []zone.ID
	for _, m := range moves {
		ids = append(ids, m.before.ID)
		if m.Example != "" {
			ids = append(ids, m.Example)
		}
	}
	for _, e := range renamed {
		ids = append(ids, e.before.ID)
	}
	p.changed = map[zone.Name]*zone.Zone{}
	for _, z := range changed {
		p.changed[z.Name] = z
	}
	if p.checks, err = p.cfg.Store.Get(ctx, ids); err != nil {
		return err
	}
	if p.owners, err = p.cfg.Owners.ZoneOwners(ctx, ids); err != nil {
		return err
	}
	p.nodes, err = p.readFleet(ctx)
	return err
}

// addMove reports a name server's name that no longer leads to a node or secondary.
func (p *prediction) addMove(ctx context.Context, m move) error {
	if p.checks[m.before.ID].State() == zonedns.NotDelegated {
		return nil // resolvers get the name from another provider
	}
	before := "name server of " + plural.Count(m.Zones, "delegated zone")
	if m.Zones == 0 {
		// No check has confirmed a delegation, as when the control plane cannot reach the parent zones.
		reachedNodes := m.from.proxied || slices.ContainsFunc(m.from.addresses, p.isNode)
		named := p.zonesNaming(m.name)
		if !reachedNodes || named == 0 {
			return nil
		}
		before = "name server in the NS records of " + plural.Count(named, "zone")
	}
	served := p.live.Zone(m.Example)
	if served == nil {
		served = m.before
	}
	finding, err := p.probe(ctx, served, m.name, m.to)
	if err != nil || finding == zonedns.Current {
		return err
	}
	id := evidence.EffectID("delegation", m.name.String(), fmt.Sprint(m.to.addresses, m.to.alias))
	p.effects = append(p.effects, evidence.ImpactEffect{
		ID: id, Accept: id, Kind: evidence.KindQuery, Zone: m.before.Name.String(), Name: m.name.String(), Type: zone.TypeA.String(),
		Before: before, After: "leads to no node or secondary", Harmful: true,
	})
	return nil
}

func (p *prediction) isNode(a netip.Addr) bool { return slices.Contains(p.nodes.Addresses, a) }

func (p *prediction) zonesNaming(server zone.Name) (n int) {
	for z := range p.live.Zones() {
		if slices.Contains(nameServersOf(z), server.String()) {
			n++
		}
	}
	return n
}

// addNameServers reports the new NS records of a delegated zone that lead to no node or secondary.
func (p *prediction) addNameServers(ctx context.Context, e edit) error {
	known, names := p.checks[e.before.ID].Known, nameServersOf(e.after)
	if !slices.ContainsFunc(known, func(k zonedns.KnownServer) bool { return k.Own }) {
		return nil
	}
	earlier := nameServersOf(e.before)
	var astray []string
	var anyAdded, anyWorks, anyForeign bool
	for _, text := range names[:min(len(names), maxNames)] {
		if slices.Contains(known, zonedns.KnownServer{Name: text, Own: true}) {
			anyWorks = true
			continue
		}
		name, _ := zone.ParseName(text) // it is the text of a Name
		to := destination{alias: name}
		if hosted, ok := closest(p.changed, name); ok {
			to = destinationIn(hosted, name)
		}
		finding, err := p.probe(ctx, e.before, name, to)
		if err != nil {
			return err
		}
		if finding == zonedns.Current {
			anyWorks = true
			continue
		}
		astray = append(astray, text)
		if !slices.Contains(earlier, text) {
			anyAdded, anyForeign = true, anyForeign || finding == zonedns.Foreign
		}
	}
	if astray == nil || (anyWorks && !anyAdded) {
		return nil
	}
	want, err := p.cfg.Platform.Expect(ctx, model.ZoneRow{ID: e.before.ID, Name: e.before.Name})
	if err != nil || want == nil {
		return err
	}
	// Resolvers skip a server that does not answer, but not one that answers without the zone's keys.
	breaksValidation := anyForeign && len(want.Keys) > 0 && !want.Leaving
	apex := e.before.Name.String()
	id := evidence.EffectID("delegation", apex, strings.Join(astray, " "))
	effect := evidence.ImpactEffect{
		ID: id, Kind: evidence.KindQuery, Zone: apex, Name: apex, Type: zone.TypeNS.String(), Harmful: !anyWorks || breaksValidation,
		Before: "NS records of a delegated zone", After: "no node or secondary was found at " + strings.Join(astray, ", "),
	}
	if effect.Harmful {
		effect.Accept = id
	}
	p.effects = append(p.effects, effect)
	return nil
}

// probe returns Current if a destination has a node or a secondary of z, and Foreign if it has only
// another copy of z.
func (p *prediction) probe(ctx context.Context, z *zone.Zone, name zone.Name, to destination) (zonedns.Finding, error) {
	querying, cancel := context.WithDeadline(ctx, p.deadline)
	defer cancel()
	addresses := slices.Concat(to.addresses, p.resolve(querying, to.alias))
	if to.proxied || slices.ContainsFunc(addresses, p.isNode) {
		return zonedns.Current, nil
	}
	row := model.ZoneRow{ID: z.ID, Name: z.Name, Workspace: p.owners[z.ID]}
	if len(addresses) == 0 || !p.budget.spend(row.Workspace) {
		return zonedns.Unreachable, nil
	}
	want, err := p.cfg.Platform.Expect(ctx, row)
	if err != nil || want == nil {
		return zonedns.Unreachable, err
	}
	s := survey{Internet: p.cfg.Internet, zone: row, want: *want, fleet: p.nodes, allowed: p.cfg.Allowed, before: p.checks[z.ID], began: p.cfg.Now()}
	s.answers = s.at(name.String(), addresses[:min(len(addresses), maxAddresses)])
	s.queryAll(querying, s.answers)
	switch d := s.result(want.Serial); {
	case d.Any(zonedns.Server.Own):
		return zonedns.Current, nil
	case d.Any(zonedns.Server.Foreign):
		return zonedns.Foreign, nil
	}
	return zonedns.Unreachable, nil
}

// resolve returns the addresses of a name, which may be zero. A failed lookup confirms nothing.
func (p *prediction) resolve(ctx context.Context, name zone.Name) []netip.Addr {
	if _, done := p.resolved[name]; !done && !name.IsZero() {
		p.resolved[name], _ = p.cfg.Internet.addresses(ctx, name.String())
	}
	return p.resolved[name]
}
