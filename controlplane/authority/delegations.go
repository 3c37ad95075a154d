package authority

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// DelegationCheck returns the check for one build, or nil if no zone has a state. It reads the states
// that the keeper has not seen yet, because the user may already have seen them.
func (k *Keeper) DelegationCheck(ctx context.Context) (fleet.ZoneCheck, error) {
	k.mu.RLock()
	known, sequence := len(k.rows), k.sequence
	k.mu.RUnlock()
	if known == 0 {
		return nil, nil
	}
	rows, err := k.states.store.After(ctx, sequence)
	if err != nil {
		return nil, fmt.Errorf("reading the DNSSEC state of zones: %w", err)
	}
	newer := map[zone.Name]*zonedns.State{}
	for _, r := range rows {
		newer[r.Name] = &r.State
	}
	return func(z *zone.Zone) []snapshot.Problem { return k.checkDelegations(z, newer) }, nil
}

// checkDelegations refuses new DS records in z that would make a hosted child zone bogus. A rollback
// of the parent could otherwise restore the DS of a retired key.
func (k *Keeper) checkDelegations(z *zone.Zone, newer map[zone.Name]*zonedns.State) (problems []snapshot.Problem) {
	k.mu.RLock()
	defer k.mu.RUnlock()
	if k.zones[z.Name] == z {
		return nil
	}
	sets, before := dsSets(z), dsSets(k.zones[z.Name])
	for _, child := range slices.SortedFunc(maps.Keys(sets), zone.Name.Compare) {
		s := cmp.Or(newer[child], k.rows[child])
		if s == nil || s.DNSSEC.Since == 0 || k.zones[child] == nil || slices.Equal(sets[child], before[child]) || s.AllowsDS(sets[child]) {
			continue
		}
		problems = append(problems, snapshot.Problem{Code: "ds_mismatch", Message: fmt.Sprintf(
			"the DS records of %s would make resolvers reject that zone; use the DS that \"gdn dnssec status %[1]s\" shows, or none", child)})
	}
	return problems
}

// SignedAbove returns the closest signed zone of a workspace above name, or "".
func (k *Keeper) SignedAbove(workspace string, name zone.Name) zone.ID {
	k.mu.RLock()
	defer k.mu.RUnlock()
	for parent := name.Parent(); !parent.IsZero(); parent = parent.Parent() {
		if s := k.rows[parent]; s != nil && s.DNSSEC.Signed() && s.Workspace == workspace {
			return s.Zone
		}
	}
	return ""
}

// dsSets returns the DS sets of z, which may be nil, by owner.
func dsSets(z *zone.Zone) (sets map[zone.Name][]zonedns.DS) {
	if z == nil {
		return nil
	}
	for _, r := range z.Records {
		if uint16(r.Type) != dns.TypeDS {
			continue
		}
		rr, _ := r.RR() // the build reports a malformed record
		if ds, ok := rr.(*dns.DS); ok {
			if sets == nil {
				sets = map[zone.Name][]zonedns.DS{}
			}
			sets[r.Name] = append(sets[r.Name], zonedns.DSOf(ds))
		}
	}
	return sets
}
