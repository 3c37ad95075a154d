package authority

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

const (
	// fleetInterval is the time between comparisons of the fleet's addresses. It grows by
	// intervalPerNode, because each comparison reads all nodes.
	fleetInterval   = time.Second
	intervalPerNode = time.Millisecond
	// demandTime is how long a node's report shows that the addresses are in use.
	demandTime = 3 * zonedns.ReportInterval
)

// health schedules the comparisons of the fleet's addresses.
type health struct {
	mu     sync.Mutex
	last   time.Time // the last report of any node
	wanted time.Time // the last report of a node that serves the fleet's addresses
	next   time.Time // of the next comparison; only followFleet uses it
}

func (h *health) heard(now time.Time, wantsFleet bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.last = now; wantsFleet {
		h.wanted = now
	}
}

// due reports whether to compare the addresses now.
func (h *health) due(now time.Time, inUse bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	demand := h.wanted
	if inUse {
		demand = h.last
	}
	return now.Sub(demand) <= demandTime && !now.Before(h.next)
}

// Idle reports whether no zone is signed, transferred or waiting for a fold, and no node serves the
// fleet's addresses.
func (k *Keeper) Idle() bool {
	k.health.mu.Lock()
	wanted := k.health.wanted
	k.health.mu.Unlock()
	return !k.hasTimedWork() && k.states.clock.DatabaseNow().Sub(wanted) > demandTime
}

func (k *Keeper) hasTimedWork() bool {
	k.mu.RLock()
	defer k.mu.RUnlock()
	for _, s := range k.rows {
		if s.DNSSEC.Signed() || s.Transferred() || slices.ContainsFunc(s.Updates.Entries, zonedns.Entry.Pending) {
			return true
		}
	}
	return false
}

// followFleet publishes the addresses of the healthy nodes, and returns them if it has compared them.
// If no node is healthy, the previous addresses stay.
func (k *Keeper) followFleet(ctx context.Context, inUse bool) ([]netip.Addr, error) {
	s := k.states
	now := s.clock.DatabaseNow()
	if !k.health.due(now, inUse) {
		return nil, nil
	}
	c, err := s.presence.Census(ctx)
	if err != nil {
		return nil, err
	}
	k.health.next = now.Add(fleetInterval + time.Duration(len(c.Nodes))*intervalPerNode)
	holdings, err := s.store.Holdings(ctx)
	if err != nil {
		return nil, err
	}
	before, err := s.fleetAddresses(ctx)
	if err != nil {
		return nil, err
	}
	if !c.Reliable() { // nodes may hold a better list than this database could make
		return before, nil
	}
	var addresses []netip.Addr
	for i := range c.Nodes {
		n := &c.Nodes[i]
		b, inContact := model.BuildOf(&n.Node), n.Presence.InContact()
		fenced := inContact && n.Fenced // a fence for lag ends with the contact
		if b == nil || n.Presence == nodeproto.Stopped || fenced || c.Lost(n) {
			continue
		}
		for _, a := range b.Addresses {
			ready := inContact && holdings[n.ID].Ready
			mayBeReconnecting := !inContact && slices.Contains(before, a)
			if ready || mayBeReconnecting {
				addresses = append(addresses, a)
			}
		}
	}
	if addresses = zonedns.LimitAddresses(addresses); addresses == nil {
		return before, nil
	}
	if stored, err := s.store.Fleet(ctx); err != nil || stored != nil && slices.Equal(stored.Addresses, addresses) {
		return addresses, err
	}
	return addresses, s.store.SetFleet(ctx, &zonedns.Fleet{Addresses: addresses})
}
