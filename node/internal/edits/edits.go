// Package edits recognises the edits between two snapshots in a later one, and takes them out of it.
// It applies package zonediff to each zone, and adds the creation and deletion of whole zones.
package edits

import (
	"slices"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// Set holds the edits that lead from one snapshot to another. Zones are matched by name, because one
// that is created again has another ID.
type Set map[zone.Name]*Zone

// Zone is one zone's part of a Set.
type Zone struct {
	before, after *zone.Zone     // either may be nil
	edits         zonediff.Edits // empty for a new zone
}

// Between returns the edits that turn before into after.
func Between(before, after *snapshot.Snapshot) Set {
	s := Set{}
	for _, z := range before.Delta(after).Changed {
		s[z.Name] = &Zone{before: z}
	}
	for _, z := range after.Delta(before).Changed {
		if s[z.Name] == nil {
			s[z.Name] = &Zone{}
		}
		s[z.Name].after = z
	}
	for _, e := range s {
		if e.before != nil {
			// A deletion removes every object, so creating the zone again does not undo it yet.
			e.edits = zonediff.Between(e.before, e.after)
		}
	}
	return s
}

// Zones returns the sorted names of the edited zones.
func (s Set) Zones() (names []string) {
	for name := range s {
		names = append(names, name.String())
	}
	slices.Sort(names)
	return names
}

// ZonesIn returns the edited zones as later has them.
func (s Set) ZonesIn(later *snapshot.Snapshot) map[zone.Name]*zone.Zone {
	zones := map[zone.Name]*zone.Zone{}
	for z := range later.Zones() {
		if s[z.Name] != nil {
			zones[z.Name] = z
		}
	}
	return zones
}

// Same reports whether two zones, which may be nil, have the same ID and content.
func Same(a, b *zone.Zone) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.ID == b.ID && len(zonediff.Between(a, b)) == 0
}

// anyIn reports whether later still has one of the edits, or may have.
func (e *Zone) anyIn(later *zone.Zone) bool {
	switch {
	case later == nil:
		return e.after == nil
	case e.after != nil && later.ID != e.after.ID:
		return false // the edited zone was deleted, and this one may have another owner
	case e.before == nil:
		return true
	}
	return e.edits.StateIn(later).Remains()
}

func (e *Zone) byState(later *zone.Zone) map[zonediff.State]zonediff.Edits {
	states := map[zonediff.State]zonediff.Edits{}
	for i, state := range e.edits.StatesIn(later) {
		states[state] = append(states[state], e.edits[i])
	}
	return states
}

func (e *Zone) undoneBy(current, next *zone.Zone) bool {
	if e.before == nil {
		return next == nil
	}
	return e.edits.UndoneBy(current, next)
}

// Outlasts reports whether one of the edits may remain after the step from current to next.
func (s Set) Outlasts(current, next *snapshot.Snapshot) bool {
	from, to := s.ZonesIn(current), s.ZonesIn(next)
	for name, e := range s {
		if e.anyIn(to[name]) && !e.undoneBy(from[name], to[name]) {
			return true
		}
	}
	return false
}

// Describe returns up to limit lines for each zone, such as "example.com: pool web: policy a → b", and
// counts the edits that they omit.
func (s Set) Describe(limit int) (lines []string, omitted int) {
	for name, e := range s {
		texts := e.texts()
		listed := min(len(texts), limit)
		for _, text := range texts[:listed] {
			lines = append(lines, name.String()+": "+text)
		}
		omitted += len(texts) - listed
	}
	slices.Sort(lines)
	return lines, omitted
}

func (e *Zone) texts() []string {
	switch {
	case e.before == nil:
		return []string{"zone added"}
	case e.after == nil:
		return []string{"zone removed"}
	}
	return textsOf(e.edits)
}

func textsOf(all zonediff.Edits) (texts []string) {
	for _, edits := range all.ByObject() {
		for _, text := range edits.Texts() {
			texts = append(texts, edits[0].Object.Title()+": "+text)
		}
	}
	return texts
}
