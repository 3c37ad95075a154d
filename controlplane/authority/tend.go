package authority

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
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
		failing = err != nil
		if (failing || n < maxTended) && !k.pause(ctx) {
			return
		}
	}
}

// pause waits until tendAll should look again, and reports whether ctx is still live.
func (k *Keeper) pause(ctx context.Context) bool {
	if k.hasTimedWork() {
		return wait.Sleep(ctx, tendInterval)
	}
	// Only the expiry of a challenge can fall due, and that is not urgent.
	for end := time.Now().Add(time.Minute); time.Now().Before(end) && !k.hasTimedWork(); {
		if !idle.Sleep(ctx, idle.Beat) {
			return false
		}
	}
	return true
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

// sighting is one look at a signed zone from outside.
type sighting struct {
	parent     zonedns.Parent
	delegation zonedns.Delegation
}

// look returns an error only if the database fails.
func (k *Keeper) look(ctx context.Context, r *zonedns.Row) (s sighting, err error) {
	s.parent.At = k.states.clock.DatabaseNow()
	var lookup sync.WaitGroup
	lookup.Go(func() {
		set, ttl, failure := k.outside.LookupDS(ctx, r.Name)
		s.parent.DS, s.parent.TTL = set[:min(len(set), maxDS)], ttl
		if failure != nil {
			s.parent.Error = failure.Error()
		}
	})
	s.delegation, err = k.outside.Check(ctx, model.ZoneRow{ID: r.Zone, Name: r.Name, Workspace: r.Workspace})
	lookup.Wait()
	return s, err
}

// addTo stores the parts of s that are newer than what r has.
func (s sighting) addTo(r *zonedns.Row) {
	p := &r.Progress
	switch {
	case s.parent.At.Before(p.Parent.At):
	case s.parent.Error != "":
		p.Parent.Error = s.parent.Error
	default:
		p.Parent.Observe(s.parent.DS, s.parent.TTL, s.parent.At)
	}
	// A check from before the phase may not have asked for keys.
	inPhase := s.delegation.At.After(r.DNSSEC.Since.Time())
	if inPhase && s.delegation.At.After(p.Delegation.At) {
		p.Delegation = s.delegation
	}
}

// tend observes a zone, and advances its DNSSEC phase, signatures and challenges.
func (k *Keeper) tend(ctx context.Context, seen *zonedns.Row, c census) (zonedns.Row, error) {
	owners, err := k.states.directory.ZoneOwners(ctx, []zone.ID{seen.Zone})
	if err != nil {
		return zonedns.Row{}, err
	}
	var outside sighting
	if seen.DNSSEC.Signed() {
		if outside, err = k.look(ctx, seen); err != nil {
			return zonedns.Row{}, err
		}
	}
	r, err := k.states.update(ctx, seen.Name, zonedns.MaxSize, func(r *zonedns.Row, now time.Time) error {
		if r.Due = (time.Time{}); owners[r.Zone] != "" {
			r.SetOwner(owners[r.Zone], now)
		}
		p := &r.Progress
		p.TendedAt = now
		if seen.DNSSEC.Signed() {
			outside.addTo(r)
		}
		// A node that joins later does not restart the wait, because it answers only once it has the state.
		lag := c.lag(r, p.Sequence, p.Serial)
		r.Reach(lag.None(), now)
		if slices.ContainsFunc(lag.Nodes, func(n LaggingNode) bool { return n.Error != "" }) {
			p.ReachedAt = time.Time{}
		}
		r.Advance(now)
		r.Maintain(nil, now)
		return nil
	})
	if err == nil && r.DNSSEC.Phase != seen.DNSSEC.Phase {
		k.log.Info("DNSSEC phase changed", "zone", r.Name.String(), "from", seen.DNSSEC.Shown().String(), "to", r.DNSSEC.Shown().String())
	}
	return r, err
}
