package snapshot

import (
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonelookup"
)

// checkTogether checks for conflicts between zones, which must be sorted by ID. A conflict is
// reported on the newer zone, which has the greater ID. If only one of the two is held at its live
// configuration, it is reported on the other.
func checkTogether(all []*builtZone, nested []int) {
	for i := 1; i < len(all); i++ {
		if a, b := all[i-1], all[i]; b.repeated && a.id == b.id {
			b.problem("", "zone_id_duplicate", "another zone, %s, has the same id; delete one of them", a.entry.zone.Name)
		}
	}
	zones := make([]*builtZone, len(nested))
	for i, n := range nested {
		zones[i] = all[n]
	}
	at := func(i int) *zone.Zone { return zones[i].entry.zone }
	for _, c := range clashes(len(zones), at) {
		first, later := at(c.first), zones[c.later]
		if later.held && !zones[c.first].held {
			first, later = at(c.later), zones[c.first]
		}
		if first.Name == later.entry.zone.Name {
			if c.host == first.Name {
				later.problem("", "host_duplicate", "another zone with this name is already served; delete one of the two")
			}
			continue // their other host conflicts have the same cause
		}
		later.problem("host "+c.host.String(), "host_duplicate", "the host %s is also served by zone %s; remove it "+
			"from one of the two zones", c.host, first.Name)
	}
	checkNesting(zones)
}

// checkNesting reports zones whose parent belongs to another workspace and does not delegate them.
// If both are already published, the parent gets a warning instead, so that a child zone cannot
// block its parent's changes.
func checkNesting(zones []*builtZone) {
	byApex := make(map[zone.Name]int, len(zones))
	for i := len(zones) - 1; i >= 0; i-- {
		byApex[zones[i].entry.zone.Name] = i
		if zones[i].nesting != nil {
			zones[i].own().nesting = nil
		}
	}
	for i, child := range zones {
		name := child.entry.zone.Name
		for p := name.Parent(); !p.IsZero(); p = p.Parent() {
			k, ok := byApex[p]
			if !ok {
				continue
			}
			parent := zones[k]
			if parent.workspace == child.workspace || (parent.held && child.held) || zonelookup.New(parent.entry.zone).Delegated(name) {
				break
			}
			if parent.live != nil && child.live != nil {
				if !parent.held {
					f := parent.own()
					f.nesting = append(f.nesting, parent.about("", "zone_not_delegated", "child zone %s of another workspace "+
						"still answers for its names; add NS records for it, or remove it with gdn zone consent rm %s", name, name))
				}
			} else if k < i && !child.held || parent.held {
				child.problem("", "zone_not_delegated", "parent zone %s belongs to another workspace and does "+
					"not delegate this zone; ask its owner to add NS records for %s", p, name)
			} else {
				parent.problem("", "zone_not_delegated", "child zone %s already exists in another workspace; add "+
					"NS records for %s", name, name)
			}
			break // only the nearest parent matters
		}
	}
}
