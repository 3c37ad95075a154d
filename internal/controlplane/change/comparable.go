package change

import (
	"slices"

	"github.com/guardyn-edge/guardyn/internal/config/zonediff"
	"github.com/guardyn-edge/guardyn/zone"
)

// ComparableEdits returns the edits of content, and adds the descriptions and disabled entries that
// their old values lack.
//
// The old value of an operation comes from the live zone, which has no descriptions or disabled
// entries, but its new value has them. If the rules [disabled A, B] gain C, the edit is
// [B] → [disabled A, B, C], and A seems to be new. In the result, both values have A.
//
// lastSource returns the zone's rulesets and pools as they were last stored with a version before the
// change. It returns nil if they had no descriptions or disabled entries.
func ComparableEdits(content ZoneContent, lastSource func() (*zone.Zone, error)) ([]Edit, error) {
	if len(content.Ops) == 0 {
		return content.Edits, nil
	}
	edits := slices.Clone(content.Edits)
	for i, e := range edits {
		if !e.hasUnservedParts() {
			continue
		}
		source, err := lastSource()
		if err != nil || source == nil {
			return edits, err
		}
		recorded, err := ItemsOf(source).Get(e.Item)
		if err != nil {
			return nil, err
		}
		if e.ServesAs(recorded, e.Before) {
			edits[i].Before = recorded
			continue
		}
		// An undo has returned to an older source. The saved item followed it, unless it had a draft.
		mirrors := func(save Edit) bool { return save.Item == e.Item && e.ServesAs(save.Before, e.Before) }
		if at := slices.IndexFunc(content.Saves, mirrors); at >= 0 {
			edits[i].Before = content.Saves[at].Before
		}
	}
	return edits, nil
}

// hasUnservedParts reports whether the new value of e has a description or a disabled entry.
func (e Edit) hasUnservedParts() bool {
	if e.Kind != zonediff.Ruleset && e.Kind != zonediff.Pool {
		return false
	}
	served, err := e.served(e.After)
	return err == nil && !served.Equal(e.After)
}
