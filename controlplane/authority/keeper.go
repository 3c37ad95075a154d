package authority

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// Keeper moves the heads of zones with the live version, and does the work that falls due.
type Keeper struct {
	states  *States
	outside Outside
	log     *slog.Logger
	wake    chan struct{}
	managed atomic.Uint64 // the newest sequence number of managed state
	health  health
	updates *Updates

	mu       sync.RWMutex // only follow writes these fields
	rows     map[zone.Name]*zonedns.State
	sequence uint64                   // the highest among rows
	zones    map[zone.Name]*zone.Zone // the live zones; nil until there is a row
	signed   atomic.Int64             // signed states in rows

	// Only follow uses the remaining fields.
	read      uint64 // the value of managed when rows were last read
	live      published
	stale     map[zone.Name]bool // heads that may be behind
	addresses []netip.Addr
}

// Follow wakes the keeper. rev shows whether states may have changed.
func (k *Keeper) Follow(rev model.Revisions) {
	k.managed.Store(rev.Managed)
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// AnySigned reports whether a zone is signed.
func (k *Keeper) AnySigned() bool { return k.signed.Load() > 0 }

func (k *Keeper) inUse() bool {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return len(k.rows) > 0
}

// Run works until ctx is done. It does not access the store while no zone has a state and managed
// state does not change.
func (k *Keeper) Run(ctx context.Context) {
	var tending sync.WaitGroup
	defer tending.Wait()
	tend := sync.OnceFunc(func() { tending.Go(func() { k.tendAll(ctx) }) })
	for failing := false; ; {
		var swapped <-chan struct{}
		if k.live.view != nil && !failing {
			swapped = k.states.state.Changed(k.live.view)
		}
		select {
		case <-k.wake:
		case <-swapped:
		case <-ctx.Done():
			return
		}
		err := k.follow(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			k.log.Warn("cannot update the serials of zones; retrying", "error", err)
		}
		if failing = err != nil; k.inUse() {
			tend()
		}
	}
}

func (k *Keeper) follow(ctx context.Context) error {
	if err := k.readRows(ctx); err != nil {
		return err
	}
	if k.zones == nil && len(k.rows) == 0 {
		_, err := k.followFleet(ctx, false)
		return err
	}
	if err := k.readLive(ctx); err != nil {
		return err
	}
	addresses, err := k.followFleet(ctx, k.hasTimedWork())
	if addresses != nil && !slices.Equal(addresses, k.addresses) {
		k.addresses = addresses
		for name := range k.rows {
			k.stale[name] = true
		}
	}
	err = errors.Join(err, k.settleUpdates(ctx))
	for name := range k.stale {
		if failure := k.moveHead(ctx, name); failure == nil || errors.Is(failure, model.ErrNotFound) {
			delete(k.stale, name)
		} else {
			err = failure
		}
	}
	return err
}

// readRows reads the states that have changed, or all of them if the database has gone back.
func (k *Keeper) readRows(ctx context.Context) error {
	managed := k.managed.Load()
	if managed == k.read {
		return nil
	}
	after := k.sequence
	if managed < k.read {
		after = 0
	}
	rows, err := k.states.store.After(ctx, after)
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.rows == nil {
		k.rows, k.stale = map[zone.Name]*zonedns.State{}, map[zone.Name]bool{}
	}
	k.sequence = after
	for _, r := range rows {
		if was := k.rows[r.Name]; was != nil && was.DNSSEC.Signed() {
			k.signed.Add(-1)
		}
		if r.DNSSEC.Signed() {
			k.signed.Add(1)
		}
		k.rows[r.Name], k.stale[r.Name], k.sequence = new(r.State), true, r.Sequence
	}
	k.read = managed
	return nil
}

// readLive marks the heads of the zones that have changed since the last call.
func (k *Keeper) readLive(ctx context.Context) error {
	l, err := k.states.state.Current(ctx)
	if err != nil || l == k.live.view {
		return err
	}
	next, err := k.states.open(ctx, l)
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.zones == nil || next.snap == nil || k.live.view.Epoch != l.Epoch {
		k.zones, k.live.snap = map[zone.Name]*zone.Zone{}, nil
	}
	if next.snap != nil {
		delta := next.snap.Delta(k.live.snap)
		for _, z := range delta.Removed {
			delete(k.zones, z.Name)
		}
		for _, z := range delta.Changed {
			if k.zones[z.Name] = z; k.rows[z.Name] != nil {
				k.stale[z.Name] = true
			}
		}
	}
	k.live = next
	return nil
}

func (k *Keeper) moveHead(ctx context.Context, name zone.Name) error {
	s, z := k.rows[name], k.zones[name]
	if z == nil {
		return nil
	}
	served := k.states.activation(k.live, z)
	if !s.Behind(served) && (!s.Transferred() || k.addresses == nil || slices.Equal(s.Head.Addresses, k.addresses)) {
		return nil
	}
	owners, err := k.states.directory.ZoneOwners(ctx, []zone.ID{z.ID})
	if err != nil {
		return err
	}
	_, err = k.states.update(ctx, name, zonedns.MaxSize, func(r *zonedns.Row, now time.Time) error {
		if r.Sequence == 0 {
			return model.ErrNotFound // the database has lost it, and nodes will send it back
		}
		follow(r, served, owners[z.ID], now)
		if r.Zone == z.ID && owners[z.ID] != "" {
			r.SetOwner(owners[z.ID], now)
		}
		r.Maintain(k.addresses, now)
		return nil
	})
	return err
}
