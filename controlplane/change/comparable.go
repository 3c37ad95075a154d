package change

import (
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// ComparableEdits returns a copy of edits, and restores the descriptions and disabled entries of their old
// values. It takes those from source, which is the zone before the edits and may be nil.
//
// The old value of an operation comes from the live zone, which has no descriptions or disabled
// entries, but its new value has them. If the rules [disabled A, B] gain C, the edit is
// [B] → [disabled A, B, C], and A seems to be new. In the result, both values have A.
func ComparableEdits(edits []Edit, source *zone.Zone) ([]Edit, error) {
	edits = slices.Clone(edits)
	for i, e := range edits {
		if source == nil || !HasUnservedParts(e) {
			continue
		}
		recorded, err := ItemsOf(source).Get(e.Item)
		if err != nil {
			return nil, err
		}
		// An earlier change of the same version may have edited the item.
		if e.ServesAs(recorded, e.Before) {
			edits[i].Before = recorded
		}
	}
	return edits, nil
}

// HasUnservedParts reports whether the new value of e has something that nodes never receive: a
// description, a disabled rule or a disabled origin.
func HasUnservedParts(e Edit) bool {
	if e.Kind != zonediff.Ruleset && e.Kind != zonediff.Pool {
		return false
	}
	served, err := e.served(e.After)
	return err == nil && !served.Equal(e.After)
}
