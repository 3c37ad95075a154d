package authority

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	tendInterval = time.Second
	// maxTended limits the zones whose parents are looked up at once.
	maxTended = 32
	// maxDS limits the stored records of a DS set.
	maxDS = 32
)

// tendAll tends the zones that are due until ctx is done. It runs beside Run, so that a slow
// resolver does not delay serials.
func (k *Keeper) tendAll(ctx context.Context) {
	for failing := false; ; {
		n, err := k.tendDue(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			k.log.Warn("cannot advance DNSSEC keys or renew transferred signatures; retrying", "error", err)
		}
		if failing = err != nil; (failing || n < maxTended) && !wait.Sleep(ctx, tendInterval) {
			return
		}
	}
}

func (k *Keeper) tendDue(ctx context.Context) (int, error) {
	rows, err := k.states.store.Due(ctx, k.states.clock.DatabaseNow(), maxTended)
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	c, err := k.states.census(ctx)
	if err != nil {
		return 0, err
	}
	errs := make([]error, len(rows))
	var all sync.WaitGroup
	for i := range rows {
		all.Go(func() { _, errs[i] = k.tend(ctx, &rows[i], c) })
	}
	all.Wait()
	return len(rows), errors.Join(errs...)
}

var errNoResolver = errors.New("the control plane has no resolver")

// tend looks up a zone's DS, and advances its DNSSEC phase, signatures and challenges.
func (k *Keeper) tend(ctx context.Context, seen *zonedns.Row, c census) (zonedns.Row, error) {
	owners, err := k.states.directory.ZoneOwners(ctx, []zone.ID{seen.Zone})
	if err != nil {
		return zonedns.Row{}, err
	}
	parent, failure := zonedns.Parent{At: k.states.clock.DatabaseNow()}, errNoResolver
	if seen.DNSSEC.Signed() && k.lookupDS != nil {
		parent.DS, parent.TTL, failure = k.lookupDS(ctx, seen.Name)
	}
	r, err := k.states.update(ctx, seen.Name, zonedns.MaxSize, func(r *zonedns.Row, now time.Time) error {
		if r.Due = (time.Time{}); owners[r.Zone] != "" {
			r.SetOwner(owners[r.Zone], now)
		}
		p := &r.Progress
		p.TendedAt = now
		switch {
		case !seen.DNSSEC.Signed() || parent.At.Before(p.Parent.At):
		case failure != nil:
			p.Parent.Error = failure.Error()
		default:
			p.Parent = zonedns.Parent{DS: parent.DS[:min(len(parent.DS), maxDS)], TTL: max(parent.TTL, p.Parent.TTL), At: parent.At}
		}
		// A node that joins later does not restart the wait, because it answers only once it has the state.
		switch lag := c.lag(r, p.Sequence, p.Serial); {
		case slices.ContainsFunc(lag.Nodes, func(n LaggingNode) bool { return n.Error != "" }):
			p.ReachedAt = time.Time{}
		case lag.None() && p.ReachedAt.IsZero():
			p.ReachedAt = now
		}
		r.Advance(now)
		r.Maintain(nil, now)
		return nil
	})
	if err == nil && r.DNSSEC.Phase != seen.DNSSEC.Phase {
		k.log.Info("DNSSEC phase changed", "zone", r.Name.String(), "from", seen.DNSSEC.Phase.String(), "to", r.DNSSEC.Phase.String())
	}
	return r, err
}
