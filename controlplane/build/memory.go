package build

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/footprint"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Memory is checked twice: before saved zones are loaded (see memory_saved.go), and before a composition
// becomes a plan. Both count only growth over the live version. A zone that does not fit gets a problem
// like an invalid one, so it can be held while other zones are published.

// growth is by how much a zone exceeds its live content.
type growth struct {
	id zone.ID
	footprint.Size
}

func compareGrowth(a, b growth) int {
	return cmp.Or(cmp.Compare(a.Publishing(), b.Publishing()), cmp.Compare(a.id, b.id))
}

// memoryLimit is the memory that a process has for one purpose.
type memoryLimit struct {
	free int64
	cost func(footprint.Size) int64
	// of completes "the limit is N MiB".
	of string
}

func (l memoryLimit) problem(need int64) snapshot.Problem {
	return snapshot.Problem{Code: footprint.Code, Message: fmt.Sprintf(
		"the zone does not fit in memory: the unpublished changes need %d MiB, but the limit is %d MiB %s; "+
			"publish it in smaller parts, remove records, list items or functions, or ask an operator for more memory",
		(need+1<<20-1)>>20, max(l.free, 0)>>20, l.of)}
}

const ofControlPlane = "on the control plane, beside what it already holds"

// growingBeyondMemory returns a problem for some zones of next, without which it would fit in memory.
// It blames those that grow most.
func (s *Builder) growingBeyondMemory(r *Saved, next *snapshot.Snapshot) map[zone.ID]snapshot.Problem {
	var growths []growth
	var total footprint.Size
	delta := next.Delta(r.Old)
	for _, z := range slices.Concat(delta.Removed, delta.Changed) {
		g := growth{z.ID, footprint.OfZone(next, z.ID).Minus(footprint.OfZone(r.Old, z.ID))}
		growths, total = append(growths, g), total.Plus(g.Size)
	}
	if total.Serving() <= 0 {
		return nil
	}
	for _, limit := range s.memoryLimits(r, next, total) {
		need := limit.cost(total)
		if need <= limit.free {
			continue
		}
		slices.SortFunc(growths, compareGrowth)
		problems := map[zone.ID]snapshot.Problem{}
		for _, g := range slices.Backward(growths) {
			if limit.cost(total) <= max(limit.free, 0) {
				break
			}
			problems[g.id], total = limit.problem(need), total.Minus(g.Size)
		}
		return problems
	}
	return nil
}

// memoryLimits returns the limits on growing from the live version to next.
func (s *Builder) memoryLimits(r *Saved, next *snapshot.Snapshot, total footprint.Size) []memoryLimit {
	// The zones are loaded by now, so they are part of what the process holds.
	remaining := func(size footprint.Size) int64 { return size.Publishing() - size.Serving() }
	limits := []memoryLimit{{free: s.budget.Free(remaining(total)), cost: remaining, of: ofControlPlane}}

	// That limit is on the work of publishing. This one is on what remains in memory.
	smallest, of := s.budget.Limit(), ofControlPlane
	if node, memory := smallestNode(r.Nodes, r.Old); memory > 0 && memory < smallest {
		if r.ForTenant {
			node = "the smallest node"
		}
		smallest, of = memory, "on "+node+", beside the published zones"
	}
	if footprint.SurelyFits(next.Size(), smallest) {
		return limits
	}
	served := footprint.Of(r.Old).Serving()
	free := footprint.Room(smallest, served)
	if r.ForUndo { // it can do without the copy for replay
		free = max(free, footprint.Usable(smallest)-served)
	}
	return append(limits, memoryLimit{free: free, cost: footprint.Size.Serving, of: of})
}

// tooLargeToReplay reports whether an urgent undo fits in memory only if nodes do not replay it.
func (s *Builder) tooLargeToReplay(r *Saved, next *snapshot.Snapshot) bool {
	if !r.ForUndo {
		return false
	}
	ordinary := *r
	ordinary.ForUndo = false
	return len(s.growingBeyondMemory(&ordinary, next)) > 0
}

// smallestNode returns the node with the least memory. memory is 0 if none has reported its own.
func smallestNode(nodes fleet.Active, live *snapshot.Snapshot) (name string, memory int64) {
	for _, n := range nodes {
		b := model.BuildOf(&n)
		if b == nil || b.Memory <= 0 {
			continue
		}
		// A node that was too small to join serves nobody, and must not stop the others' changes.
		servesNothing := n.Acked == nil || n.Acked.Version == 0
		if servesNothing && footprint.Of(live).Serving() > footprint.Usable(b.Memory) {
			continue
		}
		if memory == 0 || b.Memory < memory {
			name, memory = "node "+n.Name, b.Memory
		}
	}
	return name, memory
}

// withProblems returns a check that also reports the given problems of some zones.
func withProblems(check fleet.ZoneCheck, problems map[zone.ID]snapshot.Problem) fleet.ZoneCheck {
	if len(problems) == 0 {
		return check
	}
	return func(z *zone.Zone) []snapshot.Problem {
		if p, ok := problems[z.ID]; ok {
			return []snapshot.Problem{p}
		}
		return check(z)
	}
}

// memoryProblems returns refused, and the problems of the zones that src would take from a stand-in.
func (r *Saved) memoryProblems(src snapshot.Sources, refused map[zone.ID]snapshot.Problem) map[zone.ID]snapshot.Problem {
	problems := map[zone.ID]snapshot.Problem{}
	maps.Copy(problems, refused)
	for id, u := range r.unloaded {
		// A queued change or a rollback does not use the saved zone, but brings its own content.
		if r.Find(id).Zone == u.standIn && src.Earlier[id] == nil {
			problems[id] = u.problem
		}
	}
	return problems
}
