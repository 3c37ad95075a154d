package change

import (
	"slices"

	"github.com/guardyn-edge/guardyn/internal/config/zonediff"
)

// ComparableEdits returns the edits of content, with both values of each in the same form.
//
// The old value of an operation comes from the live zone, which has no descriptions or disabled
// entries, but its new value has them. If the rules [disabled A, B] gain C, the edit is
// [B] → [disabled A, B, C], and A seems to be new. The edit of the saved zone has A on both sides.
func ComparableEdits(content ZoneContent) []Edit {
	if len(content.Ops) == 0 {
		return content.Edits
	}
	edits := slices.Clone(content.Edits)
	for i, e := range edits {
		if e.Kind != zonediff.Ruleset && e.Kind != zonediff.Pool {
			continue
		}
		mirrors := func(save Edit) bool { return save.Item == e.Item && e.ServesAs(save.Before, e.Before) }
		if at := slices.IndexFunc(content.Saves, mirrors); at >= 0 {
			edits[i] = content.Saves[at]
			continue
		}
		// The item had a draft, so only the served forms compare, as in an apply.
		if served, err := e.served(e.After); err == nil {
			edits[i].After = served
		}
	}
	return edits
}
