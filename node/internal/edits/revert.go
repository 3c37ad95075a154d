package edits

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/config/zonediff"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxAttempts limits the search for the later edits of one zone that are valid without the reverted ones.
const maxAttempts = 100

// Revert returns later without the edits. Unlike an undo it cannot refuse, so an object whose later
// edits depend on the reverted ones returns to its earlier state as a whole. dependent names those
// objects. Examples are a ruleset in which a reverted rule was edited again, and a site that has since
// moved to a reverted pool.
func (s Set) Revert(later *snapshot.Snapshot) (result *snapshot.Snapshot, dependent []string, err error) {
	var changed []*zone.Zone
	var removed []zone.ID
	zones := s.zonesIn(later)
	for name, e := range s {
		current := zones[name]
		if e.last == nil || e.last.from != current {
			e.last = e.revert(current, later)
		}
		if e.last.zone == current {
			continue
		}
		if current != nil {
			removed = append(removed, current.ID)
		}
		if e.last.zone != nil {
			changed = append(changed, e.last.zone)
		}
		for _, object := range e.last.dependent {
			dependent = append(dependent, fmt.Sprintf("%s in %s", object.Title(), name))
		}
	}
	overlay, err := snapshot.Of(changed...)
	if err != nil {
		return nil, nil, err
	}
	slices.Sort(dependent)
	return later.Overlay(overlay, removed), dependent, nil
}

// reverted is a later version of a zone, with and without the edits. Either may be nil.
type reverted struct {
	from, zone *zone.Zone
	dependent  []zonediff.Object
}

// revert takes the edits out of current, which is the zone in later or nil.
func (e *zoneEdits) revert(current *zone.Zone, later *snapshot.Snapshot) *reverted {
	switch {
	case !e.anyIn(current):
		return &reverted{from: current, zone: current}
	case current == e.after, e.before == nil, current.ID != e.before.ID:
		// There is nothing to merge. A zone with another ID may even have another owner.
		return &reverted{from: current, zone: e.before}
	}
	states := e.byState(current)
	wanted, conflicts := states[zonediff.Live].Revert(current)
	m := &merge{
		later: later, signed: []*zone.Zone{e.before, current}, wanted: wanted, edits: zonediff.Between(e.before, wanted),
		result: e.before, admitted: map[zonediff.Object]bool{},
	}
	unclear := objectsOf(slices.Concat(states[zonediff.Unclear], conflicts))
	for range 2 { // an object may need one that comes after it
		candidates := slices.DeleteFunc(objectsOf(m.waiting(m.admitted)), func(o zonediff.Object) bool { return slices.Contains(unclear, o) })
		m.admit(candidates)
	}
	return &reverted{from: current, zone: m.result, dependent: objectsOf(m.waiting(m.admitted))}
}

func objectsOf(edits zonediff.Edits) (objects []zonediff.Object) {
	seen := map[zonediff.Object]bool{}
	for _, edit := range edits {
		if !seen[edit.Object] {
			seen[edit.Object] = true
			objects = append(objects, edit.Object)
		}
	}
	return objects
}

// A merge starts with the zone before the reverted edits, and adds the later ones, object by object.
type merge struct {
	later  *snapshot.Snapshot
	signed []*zone.Zone   // versions of the zone that the control plane has validated
	wanted *zone.Zone     // has all later edits
	edits  zonediff.Edits // the later edits

	result   *zone.Zone // valid, with the later edits of the admitted objects
	admitted map[zonediff.Object]bool
	attempts int
	excused  map[problem]bool // see valid
}

// waiting returns the later edits of the objects that are not admitted.
func (m *merge) waiting(admitted map[zonediff.Object]bool) zonediff.Edits {
	return slices.DeleteFunc(slices.Clone(m.edits), func(e zonediff.Edit) bool { return admitted[e.Object] })
}

// admit adds the later edits of the objects to the result. If that is invalid, it tries each half.
func (m *merge) admit(objects []zonediff.Object) {
	if len(objects) == 0 || m.attempts == maxAttempts {
		return
	}
	m.attempts++
	admitted := maps.Clone(m.admitted)
	for _, o := range objects {
		admitted[o] = true
	}
	z, conflicts := m.waiting(admitted).Revert(m.wanted)
	switch {
	case len(conflicts) == 0 && m.valid(z):
		m.result, m.admitted = z, admitted
	case len(objects) > 1:
		m.admit(objects[:len(objects)/2])
		m.admit(objects[len(objects)/2:])
	}
}

type problem struct{ object, code string }

// valid reports whether z has only problems that a signed version has too. Those appear because a node
// lacks the control plane's context, such as the private addresses that origins may have.
func (m *merge) valid(z *zone.Zone) bool {
	found := m.problemsOf(z)
	if len(found) > 0 && m.excused == nil {
		m.excused = map[problem]bool{}
		for _, signed := range m.signed {
			for _, p := range m.problemsOf(signed) {
				m.excused[p] = true
			}
		}
	}
	return !slices.ContainsFunc(found, func(p problem) bool { return !m.excused[p] })
}

func (m *merge) problemsOf(z *zone.Zone) (found []problem) {
	in := snapshot.Input{Zones: []snapshot.ZoneInput{{Zone: z}}, Live: m.later, Now: m.later.Meta().CreatedAt}
	_, _, err := snapshot.Build(in, m.later.Meta())
	problems, _ := errors.AsType[snapshot.Problems](err) // Build has no other errors
	for _, p := range problems {
		found = append(found, problem{p.Object, p.Code})
	}
	return found
}
