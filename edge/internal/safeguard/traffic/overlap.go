package traffic

import (
	"slices"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/internal/config/zonediff"
)

// A zone can be published again while its earlier changes are still watched. This file decides which
// of the watches count a request.

// reach is the traffic that a change can affect.
type reach struct {
	http, tls bool
	responses bool            // responses can differ although their requests are handled as before
	only      map[string]bool // if not nil, the hosts to which http applies
}

func (c Change) reach() reach {
	edits := c.Edits()
	only, all := c.affectedHosts(edits)
	return reach{http: all || len(only) > 0, only: only, tls: c.changesTLS(edits), responses: c.changesResponses(edits)}
}

// covers reports whether the responses of a host can be affected. An empty host is any host.
func (r *reach) covers(host string) bool {
	return r.http && (r.only == nil || host == "" || r.only[host])
}

// amendment is the difference between a watched version of a zone and the one that is live.
type amendment struct {
	reach
	live *edge.Zone
	// undone is set if the zone no longer has the watched change.
	undone bool
	// httpUndone is set if the zone's responses are as they were before the watched change.
	httpUndone bool
}

// amendmentTo compares the watched change with now, which is nil if the zone is being removed. It
// returns nil if now is the watched version.
func (z *ZoneWatch) amendmentTo(now *edge.Zone) *amendment {
	if sameZone(now, z.After) {
		return nil
	}
	since := Change{z.After, now}
	if restored := sameZone(now, z.Before) || z.isReversedIn(now); restored || now == nil || z.After == nil || since.replacesZone() {
		return &amendment{undone: true, httpUndone: restored && z.http}
	}
	return &amendment{reach: since.reach(), live: now, httpUndone: z.http && !Change{z.Before, now}.reach().http}
}

// isReversedIn reports whether now has the earlier value of everything that c edits.
func (c Change) isReversedIn(now *edge.Zone) bool {
	if c.Before == nil || c.After == nil || now == nil || c.replacesZone() {
		return false
	}
	edits := zonediff.Between(c.Before.Config, c.After.Config)
	return len(edits) > 0 && edits.StateIn(now.Config) == zonediff.Reversed
}

// paused reports whether the zone has been rolled back, removed or replaced by another zone.
func (z *ZoneWatch) paused() bool {
	a := z.amended.Load()
	return a != nil && a.undone
}

// httpUndone reports whether the change no longer affects the zone's responses.
func (z *ZoneWatch) httpUndone() bool {
	a := z.amended.Load()
	return a != nil && (a.undone || a.httpUndone)
}

// amendedFor reports whether a later change can affect the responses of a host.
func (z *ZoneWatch) amendedFor(host string) bool {
	a := z.amended.Load()
	return a != nil && a.covers(host)
}

// claimsHandshakes reports whether this is the last change that can affect handshakes. Older watches
// then ignore them, so that harm undoes the newest change that can have caused it. They count again
// if that change is rolled back or its bake ends.
func (z *ZoneWatch) claimsHandshakes() bool {
	a := z.amended.Load()
	return z.tls && (a == nil || !a.tls) && !z.released.Load()
}

// Release sets the zones, by name, whose harm this watch will not roll back. Older watches count
// their traffic too.
func (w *Watch) Release(released func(zone string) bool) {
	for _, z := range w.zones {
		z.released.Store(released(z.Name()))
	}
}

// SetWarning records whether the bake of w has a warning. It then also counts the requests that later
// changes claim, because it must see whether one of those has repaired the harm.
func SetWarning(w *Watch, warns bool) { w.warns.Store(warns) }

// Live returns the version of a changed zone that the node serves, or nil if that lacks the change.
// amended reports whether it has later changes.
func (w *Watch) Live(changed *edge.Zone) (live *edge.Zone, amended bool) {
	z := w.zones[changed.Apex()]
	if z == nil {
		return nil, false
	}
	if a := z.amended.Load(); a != nil {
		return a.live, true
	}
	return z.After, false
}

// watchIndex finds the watches of a zone, so that the cost of a request does not depend on how many
// other zones are watched. It is immutable.
type watchIndex struct {
	all []*Watch // oldest first
	// Each list is ordered newest first. All begin with the newest watch, whose trial can affect any
	// zone through an alias.
	byApex map[string][]*Watch
	others []*Watch
}

func indexWatches(all []*Watch) *watchIndex {
	if len(all) == 0 {
		return nil
	}
	x := &watchIndex{all: all, byApex: map[string][]*Watch{}, others: []*Watch{all[len(all)-1]}}
	for _, w := range slices.Backward(all[:len(all)-1]) {
		for apex, z := range w.zones {
			if z.After == nil { // a parent zone, or none, now gets its traffic
				apex = apexOf(w.After.ZoneFor(z.Name()))
			}
			if list := x.of(apex); list[len(list)-1] != w {
				x.byApex[apex] = append(list, w)
			}
		}
	}
	return x
}

func (x *watchIndex) of(apex string) []*Watch {
	if list, ok := x.byApex[apex]; ok {
		return list
	}
	return slices.Clip(x.others)
}

func apexOf(z *edge.Zone) string {
	if z == nil {
		return ""
	}
	return z.Apex()
}

// WatchesOf returns the watches that the traffic of a live zone can concern, newest first. z is nil
// for names outside all zones. The caller must not modify the slice.
func WatchesOf(r *Recorder, z *edge.Zone) []*Watch {
	if x := r.watches.Load(); x != nil {
		return x.of(apexOf(z))
	}
	return nil
}

// Watches returns the running watches, oldest first. The caller must not modify the slice.
func (r *Recorder) Watches() []*Watch {
	if x := r.watches.Load(); x != nil {
		return x.all
	}
	return nil
}
