package authority

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/internal/config/feature"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// basis is what a batch of updates is evaluated against.
type basis struct {
	outlook  *outlook
	row      zonedns.Row // as it was read, with its log settled
	outcomes dnsupdate.Outcomes
	nodes    fleet.Active
	oldNodes bool
	// held means that changes wait in the queue. It is only read for a large log or a burst.
	held bool
	// before is the zone without the batch.
	before dnsupdate.View
	// early means that the basis is older than the updates, so that their commit must find the same row.
	early bool
}

// zoneReader reads one zone's records and state for each batch of its updates.
type zoneReader struct {
	*Updates
	name    zone.Name
	overlay zonedns.Overlay
	next    *basis // may be nil
	// queueMoved is when the queue was last found not to be held.
	queueMoved time.Time
}

// readAhead prepares the next call of take, while the clients of a burst are on their way back.
func (z *zoneReader) readAhead(ctx context.Context) {
	if b, err := z.read(ctx, true); err == nil { // otherwise take tries again
		b.early = true
		z.next = &b
	}
}

// take returns the basis for one attempt of a batch.
func (z *zoneReader) take(ctx context.Context, inBurst bool) (basis, error) {
	early := z.next
	z.next = nil
	if early == nil {
		return z.read(ctx, inBurst)
	}
	l, err := z.states.state.Refresh(ctx)
	if err != nil {
		return basis{}, err
	}
	o := early.outlook
	sameVersion := l.EpochNow == o.Epoch && l.Generation == o.Generation
	if !sameVersion || z.states.state.HistoryLost(l.EpochNow) {
		return z.read(ctx, inBurst)
	}
	return *early, nil
}

func (z *zoneReader) read(ctx context.Context, inBurst bool) (b basis, err error) {
	b.row, b.outlook, err = z.readZone(ctx, z.name)
	if err != nil {
		return b, err
	}
	o := b.outlook
	hasEnded := func(e zonedns.Entry) bool { return e.Pending() && !o.lacking[e.Change()] }
	if slices.ContainsFunc(b.row.Updates.Entries, hasEnded) {
		b.outcomes, err = z.outcomesOf(ctx, &b.row.State)
		if err != nil {
			return b, err
		}
	}
	b.nodes, err = z.states.nodes.Active(ctx)
	if err != nil {
		return b, err
	}
	b.oldNodes = b.nodes.Lacking(feature.UpdateLog) != nil
	b.row.Updates.Entries, _ = b.outcomes.Settle(b.row.Updates.Entries)
	served := z.overlay.Apply(o.Live, b.row.Updates.Entries.Beyond(o.Epoch, o.Generation))
	next, err := change.Project(served, o.Unfinished)
	if err != nil {
		return b, err
	}
	b.before = dnsupdate.View{
		Published: o.Live, Live: served, Next: next, State: new(b.row.State),
		AtOnce: !b.oldNodes, Outdated: o.Recovering || b.row.Head.After(o.Epoch, o.Generation),
	}
	if inBurst || z.mayMerge(&b) {
		b.held, err = z.queueIsHeld(ctx, &b)
	}
	return b, err
}
