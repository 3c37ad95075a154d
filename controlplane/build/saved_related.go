package build

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// ZoneFinder reads some zones, at a cost that does not depend on the others.
type ZoneFinder interface {
	// FindZones is like Store.ReadConfiguration for the zones of q. It returns ErrReadAll if
	// there are more than q.Limit, counting deleted ones.
	FindZones(ctx context.Context, q ZoneQuery) (QueriedZones, error)
	// OtherWorkspace reports whether any workspace but ws has a saved zone, or a deleted one.
	OtherWorkspace(ctx context.Context, ws string) (saved, deleted bool, err error)
}

// ZoneQuery selects the zones that match any of its fields.
type ZoneQuery struct {
	Workspace string
	IDs       []zone.ID
	Names     []zone.Name
	Below     []zone.Name
	Limit     int
}

// QueriedZones is the result of a ZoneQuery.
type QueriedZones struct {
	Saved   []snapshot.ZoneInput
	Deleted map[zone.ID]string // their workspaces
}

// ErrReadAll means that it is cheaper, or necessary, to read all zones.
var ErrReadAll = errors.New("the zones cannot be read one by one")

// smallPlatform is the number of zones up to which reading them all is cheaper than finding some.
const smallPlatform = 50

// relatedLimit returns how many zones are cheaper to find than all of a platform's are to read.
func relatedLimit(platform int) int { return min(smallPlatform+platform/100, 1000) }

// namesPerZone scales relatedLimit to the names that may be looked up.
const namesPerZone = 5

// ReadRelated is like readSaved for the zones of workspace ws, or those in ids unless that is nil. It
// adds the zones that their validation can depend on. It returns ErrReadAll if only readSaved
// can describe them. The caller must hold a build slot.
func (s *Builder) ReadRelated(ctx context.Context, ws string, ids map[zone.ID]string) (r *Saved, err error) {
	r = &Saved{Deleted: map[zone.ID]string{}}
	if r.Platform, r.Live, err = s.state.ReadLive(ctx); err != nil {
		return nil, err
	}
	if r.Live == nil || r.Live.Zones <= smallPlatform || r.Recovering() {
		return nil, ErrReadAll
	}
	live, err := s.versions.OpenLive(ctx, r.Live)
	if err != nil {
		return nil, err
	}
	if live.Unreadable {
		return nil, ErrReadAll
	}
	s.takeLive(r, live)
	if err := s.readFleet(ctx, r); err != nil {
		return nil, err
	}
	q := ZoneQuery{IDs: slices.Collect(maps.Keys(ids))}
	if ids == nil || slices.ContainsFunc(r.Nodes, reportsOnWorkspace) {
		q.Workspace = ws
	}
	err = s.loadWithinMemory(ctx, r, r.Old, nil, func(ctx context.Context) error { return s.findRelated(ctx, r, ws, q) })
	if err != nil {
		return nil, err
	}
	var deleted bool
	if r.shared, deleted, err = s.finder.OtherWorkspace(ctx, ws); err != nil {
		return nil, err
	}
	if deleted && !r.shared {
		return nil, ErrReadAll // only a full read shows whether one of those is still live
	}
	return r, s.checkNames(ctx, r, func() []zone.ID { return r.Only })
}

// reportsOnWorkspace reports whether n may have a problem that servingProblems attributes to any zone
// of a workspace.
func reportsOnWorkspace(n model.Node) bool {
	return fleet.LacksAddresses(&n) || n.Acked != nil && n.Acked.FailedHosts != nil
}

// findRelated fills r with the zones of q, and repeats that for the names that they depend on.
func (s *Builder) findRelated(ctx context.Context, r *Saved, ws string, q ZoneQuery) error {
	limit := relatedLimit(r.Old.Len())
	deps := dependencies{names: map[zone.Name]bool{}, below: map[zone.Name]bool{}}
	seen := map[zone.ID]bool{}
	for q.Workspace != "" || len(q.IDs)+len(q.Names)+len(q.Below) > 0 {
		if len(seen) > limit || len(deps.names) > namesPerZone*limit {
			return ErrReadAll
		}
		q.Limit = limit
		found, err := s.finder.FindZones(ctx, q)
		if err != nil {
			return err
		}
		for _, in := range found.Saved {
			if id := in.Zone.ID; !seen[id] {
				seen[id], r.Zones = true, append(r.Zones, in)
				deps.add(in.Zone, in.Workspace == ws || in.Unverified)
				deps.add(r.Old.Zone(id), false)
			}
		}
		for id, owner := range found.Deleted {
			if z := r.Old.Zone(id); z != nil && !seen[id] {
				seen[id], r.Deleted[id] = true, owner
				deps.add(z, owner == ws)
			}
		}
		q, deps.next = deps.next, ZoneQuery{}
	}
	slices.SortFunc(r.Zones, func(a, b snapshot.ZoneInput) int { return cmp.Compare(a.Zone.ID, b.Zone.ID) })
	r.Only = slices.AppendSeq([]zone.ID{}, maps.Keys(seen))
	slices.Sort(r.Only)
	return nil
}

// dependencies collects the names at which other zones can affect the validation of some zones.
type dependencies struct {
	names, below map[zone.Name]bool
	next         ZoneQuery // those not looked up yet
}

// add adds the names at and above z, which may be nil, and above the targets that it leads to. Child
// zones matter only if z itself is judged: they can conflict with it, or take its name.
func (d *dependencies) add(z *zone.Zone, judged bool) {
	if z == nil {
		return
	}
	d.addEnclosing(z.Name)
	if judged && !d.below[z.Name] {
		d.below[z.Name], d.next.Below = true, append(d.next.Below, z.Name)
	}
	for i := range z.Records {
		// A name inside a judged zone can only belong to that zone or a child.
		if t := linkTarget(&z.Records[i]); !d.below[z.Name] || !t.Under(z.Name) {
			d.addEnclosing(t)
		}
	}
}

func (d *dependencies) addEnclosing(n zone.Name) {
	for ; !n.IsZero() && !d.names[n]; n = n.Parent() {
		d.names[n], d.next.Names = true, append(d.next.Names, n)
	}
}

// linkTarget returns the name that validation follows from r into other zones, or the zero Name.
func linkTarget(r *zone.Record) (target zone.Name) {
	switch r.Type {
	case zone.TypeCNAME, zone.TypeALIAS:
		return r.Target()
	case zone.TypeHTTPS, zone.TypeSVCB:
		if fields := strings.Fields(r.Content); len(fields) > 1 {
			target, _ = zone.ParseOwner(strings.TrimSuffix(fields[1], ".")) // zero for the root
		}
	}
	return target
}
