package edgehost

import (
	"context"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/alias"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// forwardUpdate has the control plane run a dynamic update, and returns its response code. After a
// success, it waits for this node to serve the update, until zonedns.UpdateWait has passed.
func (d *dnsState) forwardUpdate(ctx context.Context, u zonedns.Update) int {
	patience := time.NewTimer(zonedns.UpdateWait)
	defer patience.Stop()
	ctx, cancel := context.WithTimeout(ctx, zonedns.UpdateTimeout)
	defer cancel()
	if held := d.table.Get(zonedns.Apex(u.Zone)); held != nil {
		u.Held = held.Position()
	}
	res, err := d.e.source.ForwardUpdate(ctx, u)
	if err != nil {
		d.e.cfg.Logger.Warn("could not forward a dynamic update to the control plane", "zone", u.Zone, "key", u.Key, "error", err)
		return dns.RcodeServerFailure
	}
	if res.Rcode != dns.RcodeSuccess {
		return res.Rcode
	}
	for {
		changed, v := d.table.Changed(), d.e.live.Load()
		state := d.table.Get(zonedns.Apex(u.Zone))
		if res.Served(v.Epoch(), v.Generation(), state) && !d.uncompiled.Load() {
			return dns.RcodeSuccess
		}
		if res.Logged(state) {
			d.compileUpdates() // while the follower waits for the disk
		} else {
			d.e.managed.Hurry()
		}
		select {
		case <-changed:
			continue
		case <-patience.C:
		case <-ctx.Done():
		}
		if !res.Logged(state) {
			d.e.cfg.Logger.Warn("a dynamic update was accepted, but this node has not received it", "zone", u.Zone, "key", u.Key)
			return dns.RcodeServerFailure
		}
		return dns.RcodeSuccess
	}
}

// releaseUpdates lets the responses to updates go out. Call it once the table's states are stored.
func (d *dnsState) releaseUpdates() {
	d.compileUpdates()
	if d.uncompiled.Swap(false) {
		d.table.Touch()
	}
}

// compileUpdates gives the live view the updates that have arrived, so that no query waits for that.
func (d *dnsState) compileUpdates() {
	if !d.uncompiled.Load() {
		return
	}
	d.compiling.Lock()
	defer d.compiling.Unlock()
	v := d.e.live.Load()
	if v == nil {
		return
	}
	if updated := v.WithUpdates(&d.table); updated != d.resolved {
		d.resolved = updated
		d.e.aliases.Use(externalTargets(d.e, updated))
	}
}

// goLive makes v the live view, with the updates that it lacks. external lists the targets of its aliases.
func (d *dnsState) goLive(v *edge.View, external []alias.Name) {
	d.compiling.Lock()
	defer d.compiling.Unlock()
	d.resolved = v.WithUpdates(&d.table)
	if d.resolved != v { // an update can lead an alias elsewhere
		external = externalTargets(d.e, d.resolved)
	}
	d.e.live.Store(v)
	d.e.aliases.Use(external)
}

// withUpdates implements node.Config.WithUpdates.
func (d *dnsState) withUpdates(z *zone.Zone, epoch, generation uint64) *zone.Zone {
	s := d.table.Get(zonedns.Apex(z.Name))
	if s == nil || s.Zone != z.ID {
		return z
	}
	return s.Updates.Entries.Beyond(epoch, generation).Apply(z)
}
