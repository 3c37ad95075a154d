package authority

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// basis is what a batch of updates is evaluated against.
type basis struct {
	outlook  *outlook
	row      zonedns.Row // as it was read, with its log settled
	outcomes dnsupdate.Outcomes
	nodes    fleet.Active
	// before is the zone without the batch.
	before dnsupdate.View
}

func (s *Updates) readBasis(ctx context.Context, name zone.Name) (b basis, err error) {
	b.row, b.outlook, err = s.readZone(ctx, name)
	if err != nil {
		return b, err
	}
	o := b.outlook
	hasEnded := func(e zonedns.Entry) bool { return e.Pending() && !o.lacking[e.Change()] }
	if slices.ContainsFunc(b.row.Updates.Entries, hasEnded) {
		b.outcomes, err = s.outcomesOf(ctx, &b.row.State)
		if err != nil {
			return b, err
		}
	}
	b.nodes, err = s.states.nodes.Active(ctx)
	if err != nil {
		return b, err
	}
	hasPublished := b.outcomes != nil || slices.ContainsFunc(b.row.Updates.Entries, func(e zonedns.Entry) bool { return !e.Pending() })
	if hasPublished {
		b.nodes = s.withoutAbsent(ctx, b.nodes)
	}
	b.row.Updates.Entries, _ = b.outcomes.Settle(b.row.Updates.Entries)
	served := b.row.Updates.Entries.Beyond(o.Epoch, o.Generation).Apply(o.Live)
	next, err := project(served, o.Unfinished)
	if err != nil {
		return b, err
	}
	b.before = dnsupdate.View{
		Published: o.Live, Live: served, Next: next, State: new(b.row.State),
		Outdated: o.Recovering || b.row.Head.After(o.Epoch, o.Generation),
	}
	updates := slices.DeleteFunc(slices.Clone(o.Unfinished), func(c *change.Change) bool { return c.Author.Key == nil || c.Logged })
	b.before.Acknowledged, err = project(served, updates)
	return b, err
}

func project(z *zone.Zone, changes []*change.Change) (*zone.Zone, error) {
	if len(changes) == 0 { // the usual case needs no copy of the zone
		return z, nil
	}
	return change.Project(z, changes)
}
