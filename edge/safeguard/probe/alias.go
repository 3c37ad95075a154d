package probe

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/zone"
)

// aliasProbe returns a probe for the zone's aliases that do not resolve in candidate, or nil if
// there are none. It ignores aliases that were already failing in live.
func aliasProbe(live, candidate *edge.View, c traffic.Change) func(context.Context) error {
	failing := map[[2]string]bool{}
	key := func(a edge.AliasState) [2]string { return [2]string{a.Record.Name.String(), a.Record.Content} }
	if c.Before != nil {
		for a := range live.AliasesOf(c.Before) {
			failing[key(a)] = a.Err != nil
		}
	}
	unresolved := slices.DeleteFunc(slices.Collect(candidate.AliasesOf(c.After)), func(a edge.AliasState) bool {
		return a.Err == nil || failing[key(a)]
	})
	if len(unresolved) == 0 {
		return nil
	}
	return func(context.Context) error {
		var buf [rrset.MaxName]byte
		for _, a := range unresolved {
			only := uint16(zone.AliasType(*a.Record))
			f := candidate.Flatten(a.Alias, cmp.Or(only, dns.TypeA), &buf)
			if f.Zone != nil {
				if _, proxied := f.Zone.ProxiedOrigin(traffic.NameOf(f.Name)); proxied {
					continue // the node lacks addresses, which is not the change's fault
				}
			}
			err := f.Err
			if err != nil && candidate.Flatten(a.Alias, cmp.Or(only, dns.TypeAAAA), &buf).Err != nil {
				return fmt.Errorf("alias %s: cannot resolve %s: %w", a.Record.Name, a.Record.Content, err)
			}
		}
		return nil
	}
}
