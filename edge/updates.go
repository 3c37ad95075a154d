package edge

import (
	"sync"
	"sync/atomic"

	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// viewUpdates caches a view with the dynamic updates that its snapshot lacks.
type viewUpdates struct {
	view atomic.Pointer[View] // nil if there are none

	mu      sync.Mutex
	version *int // of the table that view is from
}

// zoneUpdates caches a zone with the last entries of a log.
type zoneUpdates struct {
	log     zonedns.Stamp
	entries int
	overlay zonedns.Overlay
	zone    *Zone
}

// Updated returns the last result of WithUpdates, or v if there is none. It does not block.
func (v *View) Updated() *View {
	if v.updates != nil {
		if updated := v.updates.view.Load(); updated != nil {
			return updated
		}
	}
	return v
}

// WithUpdates returns v with the dynamic updates in t that its snapshot lacks, for this module's DNS
// server. It compiles the zones whose updates have changed since the last call. t may be nil.
func (v *View) WithUpdates(t *zonedns.Table) *View {
	cache := v.updates
	if t == nil || cache == nil {
		return v
	}
	cache.mu.Lock()
	defer cache.mu.Unlock()
	version := t.Version()
	if version == cache.version {
		return v.Updated()
	}
	var zones []*Zone
	for s := range t.All() {
		entries := s.Updates.Entries.Beyond(v.epoch, v.generation)
		if len(entries) == 0 {
			continue
		}
		if z := v.ZoneFor(s.Name.String()); z != nil && z.Config.ID == s.Zone {
			zones = append(zones, z.withEntries(s, entries))
		}
	}
	var updated *View
	if zones != nil {
		updated = new(*v)
		updated.updates = nil
		updated.index = v.index.with(nil, zones)
	}
	cache.version = version
	cache.view.Store(updated)
	return v.Updated()
}

// WithUpdates returns the zone that the serial of s stands for, if z has the content of its head. The
// result serves only DNS, and has the same Config.
func (z *Zone) WithUpdates(s *zonedns.Served) *Zone {
	return z.withEntries(s, s.Updates.Entries.Beyond(s.Head.Epoch, s.Head.Generation))
}

// withEntries applies entries, which end the log of s.
func (z *Zone) withEntries(s *zonedns.Served, entries zonedns.Entries) *Zone {
	if len(entries) == 0 {
		return z
	}
	log := s.Updates.Lineage.Last()
	var overlay zonedns.Overlay
	if c := z.updates.Load(); c != nil {
		if c.log == log && c.entries == len(entries) {
			return c.zone
		}
		overlay = c.overlay
	}
	config := overlay.Apply(z.Config, entries)
	records, err := rrset.Compile(config)
	if err != nil { // the control plane has validated each record, and the rest of the zone must be served
		return z
	}
	updated := &Zone{
		Config: z.Config, Records: records, Pools: z.Pools, Steering: compileSteering(config, records, z.Pools),
		TLS: z.TLS, apex: z.apex, owners: z.owners,
	}
	z.updates.Store(&zoneUpdates{log, len(entries), overlay, updated})
	return updated
}
