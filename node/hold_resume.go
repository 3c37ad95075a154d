package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
)

// loadHold restores the hold of the previous process, if any. It serves nothing yet, because the
// content also depends on the newest snapshot.
func (a *Agent) loadHold() error {
	m, err := a.newestMarker()
	if m.on == "" {
		return err
	}
	on, err := a.openStored(m.on, nil)
	if err != nil {
		return err
	}
	if on.provisional() {
		return fmt.Errorf("stored snapshot %s was not confirmed", m.on)
	}
	over, err := a.openStored(m.over, on)
	if err != nil {
		a.log.Error("cannot read the snapshot with the held-back edits; holding back all later edits too", "error", err)
		return a.loadWidenedHold(on)
	}
	if a.hold, err = a.newHold(on, over); err != nil {
		return err
	}
	if err := a.restoreProgress(m); err != nil {
		a.log.Warn("cannot read how far the hold has followed later versions; checking them again", "error", err)
	}
	return nil
}

// loadWidenedHold holds back everything after on. The newest snapshot has the edits too, or the hold
// would have ended. No person has approved the wider hold, so the zones start before all its edits.
func (a *Agent) loadWidenedHold(on *installed) error {
	newest, err := a.openStored(a.state.Current, on)
	if err != nil {
		return err
	}
	if a.hold, err = a.newHold(on, newest); err != nil {
		return err
	}
	a.hold.reached = on.Activation()
	return a.hold.startAt(on, allZones)
}

// restoreProgress puts each zone of a.hold where the marker says. After an error, it has moved none.
func (a *Agent) restoreProgress(m holdMarker) error {
	if m.reached == "" {
		return nil
	}
	behind, err := a.readZonesBehind(m)
	if err != nil {
		return err
	}
	h := *a.hold
	h.zones = maps.Clone(h.zones)
	bases := map[string]bool{m.reached: true}
	for _, z := range behind {
		bases[z.Basis] = true
	}
	for slot := range bases {
		basis, err := a.openStored(slot, h.on)
		if err != nil {
			return err
		}
		err = h.startAt(basis, func(name zone.Name) bool { return cmp.Or(behind[name].Basis, m.reached) == slot })
		if err != nil {
			return err
		}
		if slot == m.reached {
			h.reached = basis.Activation()
		}
	}
	for name, z := range h.zones {
		z.closed = behind[name].Closed
		h.zones[name] = z
	}
	a.hold = &h
	return nil
}

// resumeHold returns the loaded hold as it continues with a.home.
//
// Normally the marker has reached a.home, and the result is what the previous process served. After an
// upgrade or a crash, that is unknown. Suppose that v8 is held back, the zone cannot follow v9, and v10
// adds a password. An earlier release may have served that password, so the zone cannot simply stay at
// v8. It follows the stored versions as far as it can, and the sites that then lack a protection get 503.
func (a *Agent) resumeHold() *hold {
	h := a.hold
	direct := h.following(a.home)
	if compareActivations(h.reached, a.home.Activation()) == 0 || !direct.hasZoneBehind() {
		return direct
	}
	for _, act := range slices.Backward(a.stored()) {
		if compareActivations(act, h.reached) <= 0 {
			continue
		}
		// A damaged version is skipped, like one that the node never received.
		if i, err := a.openStored(slotName(act), a.home); err == nil {
			h = h.following(i)
		}
	}
	h = h.following(a.home)
	h.closeUnprotected()
	return h
}

func (h *hold) closeUnprotected() {
	for name, z := range h.zones {
		hosts := slices.Concat(z.closed, z.unprotected)
		slices.SortFunc(hosts, zone.Name.Compare)
		z.closed = slices.Compact(hosts)
		h.zones[name] = z
	}
}

// showLoadedHold serves the snapshot before the held-back edits, if Boot has found nothing newer or the
// host cannot combine versions. If the hold cannot be served, it ends, because the published version is
// better than nothing.
func (a *Agent) showLoadedHold(ctx context.Context) error {
	if a.hold == nil || a.hold.shown {
		return nil
	}
	// The whole earlier snapshot is no substitute, because it lacks the later protections of all zones.
	err := errors.New("the newest snapshot does not load without the held-back edits")
	if !a.hold.stuck {
		err = a.setHold(ctx, a.hold)
	}
	if err == nil {
		return nil
	}
	a.abandonHold(err)
	if a.served == nil {
		return nil
	}
	return a.setHold(ctx, nil)
}

func (a *Agent) abandonHold(cause error) {
	a.log.Error("cannot resume the hold; serving the newest stored snapshot", "error", cause)
	a.hold, a.holdUnsaved = nil, true
}
