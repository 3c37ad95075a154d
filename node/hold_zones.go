package node

import (
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/node/internal/edits"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// heldZone is the state of a zone that has held-back edits.
type heldZone struct {
	edits.Reverted                 // the zone in basis
	basis          seal.Activation // the last version that the zone has followed

	// The other fields are set only while the zone is behind.
	behind      error       // why it cannot follow the newest version
	refused     *zone.Zone  // the zone in that version
	unprotected []zone.Name // the hosts that refused protects better
	closed      []zone.Name // the hosts that get 503; see resumeHold
}

// stayingBehind returns z after it has failed to follow published.
func (z heldZone) stayingBehind(published *zone.Zone, cause error) heldZone {
	z.behind = cause
	z.refused = published
	z.unprotected = z.Unprotected(published)
	return z
}

// startAt makes i the basis of the selected zones, without the checks for a new version.
func (h *hold) startAt(i *installed, selected func(zone.Name) bool) error {
	published := h.edits.ZonesIn(i.Snapshot())
	for name, e := range h.edits {
		if !selected(name) {
			continue
		}
		reverted, err := e.Revert(published[name])
		if err != nil {
			return fmt.Errorf("zone %s in version %d: %w", name, i.Activation().Version, err)
		}
		h.zones[name] = heldZone{Reverted: reverted, basis: i.Activation()}
	}
	return nil
}

func allZones(zone.Name) bool { return true }

// stepTo returns a copy of h that has reached i. step decides on each zone that i has changed.
func (h *hold) stepTo(i *installed, step func(*edits.Zone, heldZone, *zone.Zone) (edits.Reverted, error)) *hold {
	next := *h
	next.reached, next.zones = i.Activation(), maps.Clone(h.zones)
	if h.precedesEdits(i) {
		return &next
	}
	zones := h.edits.ZonesIn(i.Snapshot())
	for name, z := range h.zones {
		published := zones[name]
		if edits.Same(published, z.Published) {
			next.zones[name] = heldZone{Reverted: edits.Reverted{Published: published, Held: z.Held}, basis: i.Activation()}
			continue
		}
		reverted, err := step(h.edits[name], z, published)
		if err != nil {
			next.zones[name] = z.stayingBehind(published, err)
			continue
		}
		next.zones[name] = heldZone{Reverted: reverted, basis: i.Activation()}
	}
	return &next
}

// precedesEdits reports whether i is older than the held-back edits, as when they are those of a trial.
func (h *hold) precedesEdits(i *installed) bool {
	return compareActivations(i.Activation(), h.over) < 0
}

// following returns a copy of h in which each zone has followed i if it safely can.
func (h *hold) following(i *installed) *hold {
	return h.stepTo(i, func(e *edits.Zone, z heldZone, published *zone.Zone) (edits.Reverted, error) {
		if z.behind != nil && published != nil && published == z.refused {
			return edits.Reverted{}, z.behind // only other zones have changed
		}
		return e.Follow(z.Reverted, published, i.Snapshot())
	})
}

// staying returns a copy of h in which only the zones without held-back edits have followed i.
func (h *hold) staying(i *installed, cause error) *hold {
	return h.stepTo(i, func(*edits.Zone, heldZone, *zone.Zone) (edits.Reverted, error) { return edits.Reverted{}, cause })
}

func (h *hold) hasZoneBehind() bool {
	for _, z := range h.zones {
		if z.behind != nil {
			return true
		}
	}
	return false
}

// compose sets h.content to a.home with the held zones in place of the published ones.
func (a *Agent) compose(h *hold) error {
	if a.cfg.PrepareHeld == nil || h.precedesEdits(a.home) {
		return nil // the content stays that of h.on
	}
	var changed []*zone.Zone
	var removed []zone.ID
	now := a.cfg.Now()
	h.expiries = nil
	zones := h.edits.ZonesIn(a.home.Snapshot())
	for name, z := range h.zones {
		r := edits.Reverted{Published: zones[name], Held: z.Held}
		if z.behind != nil {
			r.Held = h.edits[name].WithUpdates(r, a.journal.UpdatedSince(positionOf(z.basis)))
			r.Held = edits.Close(r.Held, z.closed)
		}
		r.Held, _ = r.WithoutExpired(now)
		h.expiries = slices.AppendSeq(h.expiries, maps.Values(r.Expiries()))
		if r.Held == r.Published {
			continue
		}
		if r.Published != nil {
			removed = append(removed, r.Published.ID)
		}
		if r.Held != nil {
			changed = append(changed, r.Held)
		}
	}
	overlay, err := snapshot.Of(changed...)
	if err != nil {
		return fmt.Errorf("take the held-back edits out of version %d: %w", h.reached.Version, err)
	}
	h.content = a.home.Snapshot().Overlay(overlay, removed).WithMeta(h.on.Snapshot().Meta())
	return nil
}
