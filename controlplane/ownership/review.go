package ownership

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
)

// A Zone is saved, published or both.
type Zone struct {
	ID        zone.ID
	Name      zone.Name
	Workspace string
}

// A Child is a zone whose nearest parent belongs to another workspace.
type Child struct {
	Zone
	Parent Zone
}

// Missing returns the child zones that have no consent, parents first. A child that is not live
// cannot be published, so it does not count as the parent of other zones.
func Missing(ctx context.Context, store ConsentReader, zones iter.Seq[Zone], live func(zone.ID) bool) (missing []Child, _ error) {
	nested, parents := nestedZones(zones)
	if len(nested) == 0 {
		return nil, nil
	}
	var ids []zone.ID
	for _, named := range parents {
		for _, p := range named {
			ids = append(ids, p.ID)
		}
	}
	consents, err := store.Of(ctx, ids)
	if err != nil {
		return nil, err
	}
	type key struct {
		parent    zone.ID
		name      zone.Name
		workspace string
	}
	granted := map[key]bool{}
	for _, c := range consents {
		granted[key{c.Parent, c.Name, c.Workspace}] = true
	}
	for _, z := range nested {
		above := nearest(parents, z.Name)
		allows := func(parent Zone) bool {
			for n := z.Name; n != parent.Name; n = n.Parent() {
				if granted[key{parent.ID, n, z.Workspace}] {
					return true
				}
			}
			return parent.Workspace == z.Workspace
		}
		if len(above) == 0 || slices.ContainsFunc(above, allows) {
			continue
		}
		if missing = append(missing, Child{z, above[0]}); !live(z.ID) {
			parents[z.Name] = slices.DeleteFunc(parents[z.Name], func(p Zone) bool { return p.ID == z.ID })
		}
	}
	return missing, nil
}

// Nested returns the sorted IDs of the zones that are above or below another one. Missing needs no
// others.
func Nested(zones iter.Seq[Zone]) (ids []zone.ID) {
	nested, parents := nestedZones(zones)
	for _, z := range slices.Concat(append(slices.Collect(maps.Values(parents)), nested)...) {
		ids = append(ids, z.ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// nestedZones returns the zones that are below another one, parents first, and the zones that are
// above another one. Its memory does not grow with the zones that are neither.
func nestedZones(zones iter.Seq[Zone]) (nested []Zone, parents map[zone.Name][]Zone) {
	parents = map[zone.Name][]Zone{}
	for z := range zones {
		for n := z.Name.Parent(); !n.IsZero(); n = n.Parent() {
			parents[n] = nil
		}
	}
	for z := range zones {
		if named, ok := parents[z.Name]; ok {
			parents[z.Name] = append(named, z)
		}
	}
	if maps.DeleteFunc(parents, func(_ zone.Name, named []Zone) bool { return named == nil }); len(parents) == 0 {
		return nil, nil
	}
	for z := range zones {
		if nearest(parents, z.Name) != nil {
			nested = append(nested, z)
		}
	}
	slices.SortFunc(nested, func(a, b Zone) int {
		return cmp.Or(cmp.Compare(len(a.Name.String()), len(b.Name.String())), a.Name.Compare(b.Name))
	})
	return nested, parents
}

// nearest returns the zones with the longest name above name. There can be several while a zone is
// being replaced.
func nearest(parents map[zone.Name][]Zone, name zone.Name) []Zone {
	for n := name.Parent(); !n.IsZero(); n = n.Parent() {
		if len(parents[n]) > 0 {
			return parents[n]
		}
	}
	return nil
}
