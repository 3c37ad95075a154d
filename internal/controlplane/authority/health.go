package authority

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
)

const (
	// unhealthyAfter is how long after its last report a node's addresses are withdrawn.
	unhealthyAfter = 3 * zonedns.ReportInterval
	// fleetInterval is the time between comparisons of the fleet's addresses.
	fleetInterval = 5 * time.Second
)

// health tracks whether this process receives reports. Silence proves nothing while it does not.
type health struct {
	mu          sync.Mutex
	since, last time.Time // the first and last report of an unbroken series
	wanted      time.Time // the last report of a node that serves the fleet's addresses
	compared    time.Time
}

func (h *health) heard(now time.Time, wantsFleet bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if now.Sub(h.last) > 2*zonedns.ReportInterval {
		h.since = now
	}
	if h.last = now; wantsFleet {
		h.wanted = now
	}
}

// due reports whether to compare the addresses now, and whether silent nodes count as unhealthy.
func (h *health) due(now time.Time, inUse bool) (due, listening bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if now.Sub(h.last) > unhealthyAfter || now.Sub(h.compared) < fleetInterval || !inUse && now.Sub(h.wanted) > unhealthyAfter {
		return false, false
	}
	h.compared = now
	return true, h.last.Sub(h.since) >= 2*zonedns.ReportInterval
}

// followFleet publishes the addresses of the healthy nodes, and returns them if it has compared them.
// If no node is healthy, the previous addresses stay.
func (k *Keeper) followFleet(ctx context.Context, inUse bool) ([]netip.Addr, error) {
	s := k.states
	now := s.clock.DatabaseNow()
	due, listening := k.health.due(now, inUse)
	if !due {
		return nil, nil
	}
	c, err := s.census(ctx)
	if err != nil {
		return nil, err
	}
	before, err := s.fleetAddresses(ctx)
	if err != nil {
		return nil, err
	}
	var addresses []netip.Addr
	for i := range c.nodes {
		b, h := model.BuildOf(&c.nodes[i]), c.holdings[c.nodes[i].ID]
		if b == nil {
			continue
		}
		fresh := now.Sub(h.At) <= unhealthyAfter
		for _, a := range b.Addresses {
			if fresh && h.Ready || !fresh && !listening && slices.Contains(before, a) {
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
