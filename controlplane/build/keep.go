package build

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Codes of the warnings about what a rollback keeps, and what it cannot.
const (
	CodeDynamicKept = "dynamic_kept"
	codeDynamicLost = "dynamic_lost"
	CodeRenewalKept = "renewal_kept"
	codeRenewalLost = "renewal_lost"
)

// KeepCurrent returns the target of a rollback with what dynamic updates and renewals have written since,
// in the given zones. If there is nothing, it returns target itself. The warnings list what is kept.
// harmful holds the versions that a bake rolls back, whose renewals go.
func (s *Builder) KeepCurrent(ctx context.Context, live, target *snapshot.Snapshot, ids []zone.ID, harmful ...uint64) (*snapshot.Snapshot, []snapshot.Problem, error) {
	if live == nil {
		return target, nil, nil
	}
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	ids = slices.DeleteFunc(ids, func(id zone.ID) bool { return live.Zone(id) == nil || target.Zone(id) == nil })
	if len(ids) == 0 {
		return target, nil, nil
	}
	// These are separate steps, so that an invalid record cannot cost a zone its certificate.
	updated, ofUpdates, err := s.keepUpdates(ctx, live, target, ids)
	if err != nil {
		return nil, nil, err
	}
	renewed, ofRenewals, err := s.keepRenewals(ctx, live, updated, ids, harmful)
	return renewed, append(ofUpdates, ofRenewals...), err
}

// byZone groups changes that each have one zone. It omits those that were pruned while they were read.
func byZone(changes []*change.Change) map[zone.ID][]*change.Change {
	groups := map[zone.ID][]*change.Change{}
	for _, c := range changes {
		if len(c.Content.Zones) == 1 {
			groups[c.Zones[0].ID] = append(groups[c.Zones[0].ID], c)
		}
	}
	return groups
}

// kept holds the zones of a rollback's target that keep something, and the warnings about them.
type kept struct {
	zones    []snapshot.ZoneInput
	warnings []snapshot.Problem
}

// applyTo returns target with the zones of k. The rollback matters more than what they keep, so an
// invalid one goes without, and gets the warning lost instead.
func (k kept) applyTo(target *snapshot.Snapshot, now time.Time, lost snapshot.Problem) (*snapshot.Snapshot, []snapshot.Problem) {
	if k.zones == nil {
		return target, k.warnings
	}
	next, held := replaceZones(target, k.zones, now)
	for _, h := range held {
		lost.Zone, lost.ID = h.Name, h.ID
		k.warnings = slices.DeleteFunc(k.warnings, func(w snapshot.Problem) bool { return w.Zone == h.Name })
		k.warnings = append(k.warnings, lost)
	}
	return next, k.warnings
}

// everyAddress allows all origins that have been published.
var everyAddress = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}

// replaceZones returns base with other forms of some of its zones. It leaves the invalid ones as they
// are, and returns them as held. It does not read the saved zones, which must not prevent a rollback.
func replaceZones(base *snapshot.Snapshot, zones []snapshot.ZoneInput, now time.Time) (*snapshot.Snapshot, []snapshot.HeldZone) {
	replaced := map[zone.ID]bool{}
	for _, in := range zones {
		replaced[in.Zone.ID] = true
	}
	c := new(snapshot.Builder).Compose(
		snapshot.Input{Zones: zones, Live: base, Now: now, AllowedOrigins: everyAddress},
		snapshot.Sources{Saved: func(z *zone.Zone, _ string) bool { return replaced[z.ID] }, HoldBroken: true})
	next, err := c.Snapshot(base.Meta())
	if err == nil {
		return next, c.Held()
	}
	// Holding zones did not help, so none of them is replaced.
	var held []snapshot.HeldZone
	for _, in := range zones {
		held = append(held, snapshot.HeldZone{ID: in.Zone.ID, Name: in.Zone.Name})
	}
	return base, held
}
