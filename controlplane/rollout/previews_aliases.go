package rollout

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonelookup"
)

// Nodes prefer a published zone to the public DNS. Suppose that example.com is an alias of
// lb.example.net, which another provider serves. A site app.example.net then adds an almost empty zone
// example.net, and the alias gets SERVFAIL. Replay does not see that, because the queries belong to a
// zone that has not changed.

// listedAliases is how many broken aliases are reported for one new zone.
const listedAliases = 20

// brokenAliases returns a harmful effect for each published alias that a new zone would break.
func brokenAliases(change Sides) (effects []evidence.ImpactEffect) {
	if change.Live == nil {
		return nil
	}
	isNew := func(z *zone.Zone) bool { return change.Live.Zone(z.ID) == nil }
	if !slices.ContainsFunc(change.Next.Delta(change.Live).Changed, isNew) {
		return nil
	}
	live, next := hostedIn(change.Live), hostedIn(change.Next)
	listed := map[zone.Name]int{}
	for z := range change.Live.Zones() {
		for _, alias := range z.Records {
			if !alias.Flattened(z.Name) || !next.has(alias) {
				continue
			}
			was, now := live.follow(alias, isNew), next.follow(alias, isNew)
			if now.newZone.IsZero() || !now.isWorseThan(was) || listed[now.newZone] == listedAliases {
				continue
			}
			listed[now.newZone]++
			effects = append(effects, now.effectOn(alias))
		}
	}
	return effects
}

// aliasEnd is where an alias leads. Without dangling and proxied, that is an address or an external name.
type aliasEnd struct {
	dangling, proxied bool
	// newZone is the first new zone on the way, if any, and entry is the name that leads into it.
	newZone, entry zone.Name
}

func (e aliasEnd) isWorseThan(was aliasEnd) bool {
	// Visitors would ask the nodes for the alias's name, which is not that of the proxied host.
	diverted := e.proxied && !was.proxied
	return !was.dangling && (e.dangling || diverted)
}

func (e aliasEnd) effectOn(alias zone.Record) evidence.ImpactEffect {
	after := fmt.Sprintf("no address, because the new zone %s lacks one for %s; "+
		"copy its records there, or run gdn zone rm %[1]s and add the site again with its own name as --zone", e.newZone, e.entry)
	if e.proxied {
		after = fmt.Sprintf("the nodes' addresses, because the new zone %s proxies %s", e.newZone, e.entry)
	}
	id := evidence.EffectID("alias", e.newZone.String(), alias.Name.String(), alias.Content, fmt.Sprint(e.proxied))
	return evidence.ImpactEffect{
		ID: id, Accept: id, Kind: evidence.KindQuery, Zone: e.newZone.String(), Name: alias.Name.String(), Type: alias.Type.String(),
		Before: "its target's addresses", After: after, Harmful: true,
		Cause: alias.Name.String(), // by which a bake recognises the accepted loss
	}
}

// hostedZones holds the zones of a version by name.
type hostedZones map[zone.Name]hostedZone

type hostedZone struct {
	*zonelookup.Index
	config *zone.Zone
}

func hostedIn(snap *snapshot.Snapshot) hostedZones {
	all := make(hostedZones, snap.Len())
	for z := range snap.Zones() {
		all[z.Name] = hostedZone{zonelookup.New(z), z}
	}
	return all
}

func (h hostedZones) enclosing(name zone.Name) (z hostedZone, found bool) {
	for ; !found && !name.IsZero(); name = name.Parent() {
		z, found = h[name]
	}
	return z, found
}

// has reports whether an alias exists with the same target.
func (h hostedZones) has(alias zone.Record) bool {
	z, found := h.enclosing(alias.Name)
	isSame := func(r zone.Record) bool { return r.Flattened(z.config.Name) && r.Content == alias.Content }
	return found && slices.ContainsFunc(z.Saved(alias.Name), isSame)
}

func (h hostedZones) follow(alias zone.Record, isNew func(*zone.Zone) bool) (end aliasEnd) {
	name := alias.Target()
	for range zonelookup.MaxChain {
		z, found := h.enclosing(name)
		if !found || z.Delegated(name) || z.Renamed(name) {
			return end
		}
		if end.newZone.IsZero() && isNew(z.config) {
			end.newZone, end.entry = z.config.Name, name
		}
		records := z.Lookup(name)
		at := slices.IndexFunc(records, func(r zone.Record) bool { return suppliesAlias(r, alias) })
		if at < 0 {
			break
		}
		r := records[at]
		if r.Proxied || isAddress(r) {
			end.proxied = r.Proxied
			return end
		}
		name = r.Target()
	}
	end.dangling = true
	return end
}

func isAddress(r zone.Record) bool { return r.Type == zone.TypeA || r.Type == zone.TypeAAAA }

// suppliesAlias reports whether r holds or leads to addresses of a type that an alias returns.
func suppliesAlias(r, alias zone.Record) bool {
	wanted, offered := zone.AliasType(alias), zone.AliasType(r)
	if isAddress(r) && !r.Proxied {
		offered = r.Type
	}
	typesMatch := wanted == 0 || offered == 0 || wanted == offered // 0 stands for both
	return r.Type.Proxiable() && typesMatch
}
