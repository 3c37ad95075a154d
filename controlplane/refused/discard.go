package refused

import (
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
)

// Unprotected returns the protections that pages lose if a discard turns saved into rest. Admission trusts
// the saved zone, so the next publication would open them. live may be nil.
func Unprotected(live, saved, rest *zone.Zone) exposure.Findings {
	if live != nil {
		live = live.Served()
	}
	return exposure.LeftOut(saved.Served(), live, rest.Served())
}

// SafeDiscard returns the parts that a hint may offer to discard in order to drop the given ones, or nil if it
// finds none. It names whole sites, and adds those that would lose a protection. For example, 'ruleset custom'
// gains wiki.example.com if that new site is behind one of the saved rules. live may be nil.
func SafeDiscard(live, saved *zone.Zone, parts []string) []string {
	draft, err := between(live, saved)
	if err != nil {
		return nil
	}
	isNamed := func(i change.Item) bool {
		return slices.Contains(parts, i.String()) || slices.Contains(parts, draft.subjectOf(i))
	}
	// A command names only the first parts, so those are what must be safe.
	subjects := remedy.NamedParts(draft.where(isNamed).subjects())
	for {
		rest, err := change.TakeItems(saved, live, draft.about(subjects).edits)
		if err != nil {
			return nil
		}
		exposed := Unprotected(live, saved, rest)
		if len(exposed) == 0 {
			return subjects
		}
		wider := slices.Clone(subjects)
		for _, host := range exposed.Hosts() {
			wider = append(wider, draft.owners.Of(host.String()))
		}
		wider = draft.about(wider).subjects()
		if len(wider) == len(subjects) || len(wider) > len(remedy.NamedParts(wider)) {
			return nil
		}
		subjects = wider
	}
}
