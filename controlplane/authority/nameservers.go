package authority

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// checkNameServers refuses updates that would lead a name server away from the nodes, because every zone
// that is delegated to it could fail. before is the zone that nodes serve.
//
// Only a grant that lists the very name is consent. A pattern is not: a DHCP server with the grant
// *.example.net would register any client that calls itself ns1.
func (s *Updates) checkNameServers(ctx context.Context, before *zone.Zone, updates []*change.Change) error {
	var entries zonedns.Entries
	for _, c := range updates {
		entries = append(entries, zonedns.Entry{Edits: dnsupdate.EditsOf(c.Content.Zones[0].Ops)})
	}
	isGranted := func(host zone.Name) bool {
		return !slices.ContainsFunc(updates, func(c *change.Change) bool { return !slices.Contains(c.Author.Key.Grant.Names, host.String()) })
	}
	effects, err := s.outside.UpdateEffects(ctx, before, entries.Apply(before), isGranted)
	if err != nil || len(effects) == 0 {
		return err
	}
	return change.Because(change.CodeGrant, "the update would lead the name server %s to no node or secondary; "+
		"if that is intended, use gdn record, or a key with --name %[1]s", effects[0].Name)
}
