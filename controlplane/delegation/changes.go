package delegation

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonelookup"
)

// This file finds the edits that concern delegations, and checks those again after a publication.

// edit is a published zone and its next form, which is nil if the zone is removed.
type edit struct{ before, after *zone.Zone }

func editsBetween(live, next *snapshot.Snapshot) (edits []edit) {
	delta := next.Delta(live)
	for _, z := range delta.Removed {
		edits = append(edits, edit{before: z})
	}
	for _, z := range delta.Changed {
		if before := live.Zone(z.ID); before != nil {
			edits = append(edits, edit{before, z})
		}
	}
	return edits
}

func (e edit) changesNameServers() bool {
	return e.after != nil && !slices.Equal(nameServersOf(e.before), nameServersOf(e.after))
}

// destination is where a zone leads a name.
type destination struct {
	addresses []netip.Addr
	// proxied means that nodes answer with their own addresses.
	proxied bool
	// alias is the target of a CNAME or ALIAS that leaves the zone.
	alias zone.Name
	ttl   uint32
}

// destinationIn looks up a name in z, which may be nil.
func destinationIn(z *zone.Zone, name zone.Name) (d destination) {
	if z == nil {
		return d
	}
	index := zonelookup.New(z)
	isLink := func(r zone.Record) bool { return !r.Proxied && (r.Type == zone.TypeCNAME || r.Type == zone.TypeALIAS) }
	for range zonelookup.MaxChain {
		if !name.Under(z.Name) {
			d.alias = name
			return d
		}
		if index.Renamed(name) {
			return d
		}
		// Below a delegation, these records are glue.
		records := index.Lookup(name)
		for _, r := range records {
			d.add(r)
		}
		link := slices.IndexFunc(records, isLink)
		if link < 0 {
			return d
		}
		name = records[link].Target()
	}
	return d
}

func (d *destination) add(r zone.Record) {
	if !r.Type.Proxiable() {
		return
	}
	d.ttl = max(d.ttl, r.EffectiveTTL())
	address, err := netip.ParseAddr(r.Content)
	switch {
	case r.Proxied:
		d.proxied = true
	case err == nil:
		d.addresses = append(d.addresses, address)
	}
}

func (d destination) equal(o destination) bool {
	return d.proxied == o.proxied && d.alias == o.alias && slices.Equal(d.addresses, o.addresses)
}

// move is a name server whose destination an edit changes.
type move struct {
	edit
	name     zone.Name
	from, to destination
	// Dependents is zero for a name that is only known from NS records or the setting name_servers.
	Dependents
}

// movesIn returns the name servers that the edits lead elsewhere, by name.
func (o *Observer) movesIn(ctx context.Context, edits []edit) (moves []move, _ error) {
	byApex := map[zone.Name]edit{}
	for _, e := range edits {
		byApex[e.before.Name] = e
	}
	servers, err := o.cfg.Store.Dependents(ctx, slices.Collect(maps.Keys(byApex)))
	if err != nil {
		return nil, err
	}
	configured, err := o.cfg.NameServers(ctx)
	if err != nil {
		return nil, err
	}
	names := slices.AppendSeq(slices.Clone(configured), maps.Keys(servers))
	// A zone may be delegated to the servers in its own NS records before any check has seen that.
	for _, e := range edits {
		if e.after != nil {
			names = append(names, nameServersOf(e.after)...)
		}
	}
	slices.Sort(names)
	for _, text := range slices.Compact(names) {
		name, _ := zone.ParseName(text) // no zone has the zero name
		e, ok := closest(byApex, name)
		if !ok {
			continue
		}
		m := move{edit: e, name: name, from: destinationIn(e.before, name), to: destinationIn(e.after, name), Dependents: servers[text]}
		if !m.from.equal(m.to) {
			moves = append(moves, m)
		}
	}
	return moves, nil
}

// closest returns the value of the longest apex at or above name.
func closest[T any](byApex map[zone.Name]T, name zone.Name) (value T, ok bool) {
	for ; !name.IsZero() && !ok; name = name.Parent() {
		value, ok = byApex[name]
	}
	return value, ok
}

// recheck is a name server whose zones are due once resolvers have forgotten its earlier addresses.
type recheck struct {
	name string
	at   time.Time
}

// followChanges makes the zones due whose name servers have changed since the last call.
func (o *Observer) followChanges(ctx context.Context) error {
	live, err := o.cfg.Platform.Live(ctx)
	if err != nil {
		return err
	}
	var edits []edit
	var moves []move
	if o.seen != nil && live != nil {
		edits = editsBetween(o.seen, live)
	}
	if edits != nil {
		if moves, err = o.movesIn(ctx, edits); err != nil {
			return err
		}
	}

	now := o.cfg.Now()
	var ids []zone.ID
	var names []string
	var later []recheck
	for _, e := range edits {
		if e.changesNameServers() {
			ids = append(ids, e.after.ID)
		}
	}
	for _, r := range o.rechecks {
		if now.Before(r.at) {
			later = append(later, r)
		} else {
			names = append(names, r.name)
		}
	}
	for _, m := range moves {
		names = append(names, m.name.String())
		if ttl := time.Duration(m.from.ttl) * time.Second; ttl < checkInterval {
			later = append(later, recheck{m.name.String(), now.Add(ttl)})
		}
	}
	if len(ids)+len(names) > 0 {
		if err := o.cfg.Store.Expedite(ctx, ids, names); err != nil {
			return err
		}
	}
	o.seen, o.rechecks = live, later
	return nil
}
