package snapshot

import (
	"cmp"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
)

// BuildHolding is like Build but holds invalid zones instead of failing. A held zone retains its
// configuration from in.Live, or is omitted if it has none. That configuration is not revalidated,
// even if its ceilings have changed. A valid zone that conflicts with a held zone is also held.
//
// held is sorted by name, then ID. Warnings cover only zones that are not held. Any error is of
// type Problems and means that the live zones conflict with each other.
func BuildHolding(in Input, meta Meta) (s *Snapshot, warnings []Problem, held []HeldZone, err error) {
	built := buildZones(&in)
	var sound []*builtZone
	// The loop terminates because each repeat holds at least one more zone.
	for again := true; again; {
		again = false
		for i := range built {
			b := &built[i]
			if len(b.problems) == 0 {
				continue
			}
			if b.held {
				sortProblems(b.problems)
				return nil, nil, nil, Problems(b.problems)
			}
			held = append(held, b.hold(in.Zones[i].Zone, in.Live))
		}
		sound = soundZones(built)
		checkTogether(sound)
		for _, b := range sound {
			again = again || len(b.problems) > 0
		}
	}
	for i := range built {
		warnings = append(warnings, built[i].warnings...)
	}
	sortProblems(warnings)
	slices.SortFunc(held, func(a, b HeldZone) int { return cmp.Or(a.Name.Compare(b.Name), cmp.Compare(a.ID, b.ID)) })
	return assemble(sound, meta), warnings, held, nil
}

// hold replaces an invalid zone with its live version, if there is one.
func (b *builtZone) hold(saved *zone.Zone, live *Snapshot) HeldZone {
	sortProblems(b.problems)
	h := HeldZone{Problems: b.problems}
	b.entry, b.problems, b.warnings = nil, nil, nil
	if saved == nil {
		return h
	}
	h.ID, h.Name = saved.ID, saved.Name
	if live != nil {
		if i, ok := live.content.find(saved.ID); ok {
			b.entry, b.held, h.Published = live.content.zones[i], true, true
		}
	}
	return h
}
