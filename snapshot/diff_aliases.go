package snapshot

import (
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/zone"
)

// markAliasTargets marks the new zones that would supply the addresses of aliases in old. Nodes
// prefer a published zone to the public DNS, and its owner may not be the owner of the aliases.
func markAliasTargets(changes []ZoneChange, old *Snapshot) {
	captured := map[zone.Name]int{}
	for _, c := range changes {
		if c.Action == ActionAdd {
			captured[c.Name] = 0
		}
	}
	if old == nil || len(captured) == 0 {
		return
	}
	published := &zoneIndex{zones: old.Zones()}
	var reached zone.Name // by the current alias, whose two types may both lead there
	zoneOf := func(n zone.Name) *judge {
		j := published.enclosing(n)
		for ; !n.IsZero() && (j == nil || n != j.z.Name); n = n.Parent() {
			if _, added := captured[n]; added {
				if n != reached {
					captured[n]++
				}
				reached = n
				return nil
			}
		}
		return j
	}
	for z := range old.Zones() {
		for i := range z.Records {
			if r := &z.Records[i]; r.Flattened(z.Name) {
				reached = zone.Name{}
				followAlias(r, zoneOf)
			}
		}
	}
	for i, c := range changes {
		if n := captured[c.Name]; n > 0 {
			// The line does not name the other zones, which may belong to other workspaces.
			d := zoneDiff{ZoneChange: c}
			d.line(kindDNS, true, "becomes the target of %s in other zones", plural.Count(n, "flattened record"))
			changes[i] = d.ZoneChange
		}
	}
}
