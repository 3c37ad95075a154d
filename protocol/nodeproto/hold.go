package nodeproto

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/syntax/wiretypes"
)

type (
	// Hold describes what a held node serves.
	Hold = wiretypes.Hold
	// HeldZone is a zone with held-back edits.
	HeldZone = wiretypes.HeldZone
	// HoldPoint identifies an activation in a Hold.
	HoldPoint = wiretypes.HoldPoint
)

// maxHeldZonesBytes limits the JSON size of Hold.Zones, so that an Ack fits in 64 KiB.
const maxHeldZonesBytes = 2 << 10

// LimitHeldZones sorts the zones that are behind to the front, and omits those that do not fit in an Ack.
func LimitHeldZones(h *Hold) {
	const overhead = 110 // bytes for each zone, excluding its name
	following := slices.DeleteFunc(slices.Clone(h.Zones), IsBehind)
	h.Zones = append(ZonesBehind(h), following...)
	size := 0
	for i, z := range h.Zones {
		size += overhead + len(z.Name)
		if size > maxHeldZonesBytes {
			h.OmittedZones += len(h.Zones) - i
			h.Zones = h.Zones[:i]
			return
		}
	}
}

// IsBehind reports whether z does not follow later versions.
func IsBehind(z HeldZone) bool { return z.StaysAt.Version != 0 }

// ZonesBehind returns the listed zones that do not follow later versions. h may be nil.
func ZonesBehind(h *Hold) []HeldZone {
	if h == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(h.Zones), func(z HeldZone) bool { return !IsBehind(z) })
}

// DescribeHold returns a text such as "v17 without the edits of v16", or "" if h is nil. It names no
// zone, because tenants can read it.
func DescribeHold(h *Hold) string {
	if h == nil {
		return ""
	}
	text := fmt.Sprintf("v%d", h.Follows.Version)
	switch {
	case !Includes(h.Follows, h.After): // that version does not have the edits
	case h.After.Version == h.Before.Version+1:
		text += fmt.Sprintf(" without the edits of v%d", h.After.Version)
	default:
		text += fmt.Sprintf(" without the edits between v%d and v%d", h.Before.Version, h.After.Version)
	}
	switch behind := ZonesBehind(h); {
	case len(behind) == 1:
		text += fmt.Sprintf(", but one zone stays at v%d", behind[0].StaysAt.Version)
	case len(behind) > 1:
		text += ", but several zones stay at earlier versions"
	}
	return text
}

// Includes reports whether p is the activation q or a later one.
func Includes(p, q HoldPoint) bool {
	return p.Epoch > q.Epoch || (p.Epoch == q.Epoch && p.Generation >= q.Generation)
}

// HoldEffect is what a hold does to a published change. Higher values are worse.
type HoldEffect int

// The effects.
const (
	HoldUnreported      HoldEffect = iota // the node has not reported on the change
	HoldServes                            // it serves the change
	HoldWithholds                         // the change is held back, or its zone is behind
	HoldLacksProtection                   // and the zone lacks a later protection
)

// EffectOfHold returns the effect of h, which may be nil, on a change that was published at p. changed
// selects the change's zones by name.
func EffectOfHold(h *Hold, p HoldPoint, changed func(zone string) bool) HoldEffect {
	if h == nil || !Includes(h.Follows, p) {
		return HoldUnreported
	}
	isHeldBack := Includes(h.After, p) && !Includes(h.Before, p)
	effect := HoldServes
	// An omitted zone may be one of the change. It can be behind only if all listed ones are.
	if h.OmittedZones > 0 && (isHeldBack || len(ZonesBehind(h)) == len(h.Zones)) {
		effect = HoldWithholds
	}
	for _, z := range h.Zones {
		waits := IsBehind(z) && !Includes(z.StaysAt, p)
		switch {
		case !changed(z.Name):
		case waits && z.Unprotected:
			return HoldLacksProtection
		case waits, isHeldBack:
			effect = HoldWithholds
		}
	}
	return effect
}

// Explain tells the publisher of a change that some nodes, such as "2 nodes", withhold it.
func (e HoldEffect) Explain(nodes string) string {
	text := "it waits on a hold, and is not served by " + nodes
	if e == HoldLacksProtection {
		text += ", where pages that the live version protects may be open"
	}
	return text
}

// HowToEndHold is the advice for anyone whose change waits on a hold.
const HowToEndHold = "an operator must undo the change that gdn node list names, or run gdn node release on each held node"
