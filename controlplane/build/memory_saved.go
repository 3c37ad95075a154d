package build

import (
	"cmp"
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/footprint"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// SavedSize is the size of a saved zone that a store has yet to load.
type SavedSize struct {
	ID        zone.ID
	Workspace string
	footprint.Size
}

// A LoadCheck returns those of the zones that do not fit in memory. A store returns each of them as a
// stand-in that has only an ID, a name and ceilings.
type LoadCheck func([]SavedSize) map[zone.ID]bool

type loadCheckKey struct{}

// LoadCheckOf returns the check for a read of saved zones, or nil if the reader takes them all.
func LoadCheckOf(ctx context.Context) LoadCheck {
	check, _ := ctx.Value(loadCheckKey{}).(LoadCheck)
	return check
}

// unloadedZone is a saved zone that did not fit in memory.
type unloadedZone struct {
	standIn *zone.Zone
	problem snapshot.Problem
}

// loadWithinMemory calls read, and records in r the zones that its store left out. The zones in first
// are loaded ahead of the others of their workspace.
func (s *Builder) loadWithinMemory(ctx context.Context, r *Saved, live *snapshot.Snapshot, first map[zone.ID]string, read func(context.Context) error) error {
	problems := map[zone.ID]snapshot.Problem{}
	check := func(sizes []SavedSize) map[zone.ID]bool {
		omitted := map[zone.ID]bool{}
		for id, p := range s.draftsBeyondMemory(sizes, live, first) {
			omitted[id], problems[id] = true, p
		}
		return omitted
	}
	if err := read(context.WithValue(ctx, loadCheckKey{}, LoadCheck(check))); err != nil {
		return err
	}
	r.unloaded = make(map[zone.ID]unloadedZone, len(problems))
	for id, p := range problems {
		r.unloaded[id] = unloadedZone{r.Find(id).Zone, p}
	}
	return nil
}

// draftGroup holds growing zones that are loaded together or not at all. Otherwise each read would load
// a few more zones of a workspace, until there is no memory left for the others.
type draftGroup struct {
	first   bool
	growths []growth
	total   footprint.Size
}

// draftsBeyondMemory returns a problem for each saved zone that there is no memory to publish.
func (s *Builder) draftsBeyondMemory(sizes []SavedSize, live *snapshot.Snapshot, first map[zone.ID]string) map[zone.ID]snapshot.Problem {
	groups, total := groupDrafts(sizes, live, first)
	limit := memoryLimit{free: s.budget.Free(total.Publishing()), of: ofControlPlane}
	problems := map[zone.ID]snapshot.Problem{}
	for _, group := range groups {
		need := group.total.Publishing()
		if need <= limit.free {
			limit.free -= need
			continue
		}
		// The workspace can still make small edits.
		slack := s.budget.Slack()
		slices.SortFunc(group.growths, compareGrowth)
		for _, g := range group.growths {
			if slack -= g.Publishing(); slack < 0 {
				problems[g.id] = limit.problem(need)
			}
		}
	}
	return problems
}

// groupDrafts returns the zones that have grown, by workspace and in the order in which they are loaded.
func groupDrafts(sizes []SavedSize, live *snapshot.Snapshot, first map[zone.ID]string) (groups []*draftGroup, total footprint.Size) {
	// The saved form is measured roughly, and includes descriptions and disabled rules.
	const tolerance = 4
	byWorkspace := map[string]*draftGroup{}
	for _, saved := range sizes {
		published := footprint.OfZone(live, saved.ID)
		g := growth{saved.ID, saved.Minus(published)}
		if g.Publishing() <= published.Publishing()/tolerance {
			continue
		}
		key := saved.Workspace
		_, isFirst := first[saved.ID]
		if isFirst {
			key = ""
		}
		group := byWorkspace[key]
		if group == nil {
			group = &draftGroup{first: isFirst}
			byWorkspace[key], groups = group, append(groups, group)
		}
		group.growths = append(group.growths, g)
		group.total, total = group.total.Plus(g.Size), total.Plus(g.Size)
	}
	rank := func(g *draftGroup) int64 {
		if g.first {
			return 0
		}
		return g.total.Publishing()
	}
	slices.SortStableFunc(groups, func(a, b *draftGroup) int { return cmp.Compare(rank(a), rank(b)) })
	return groups, total
}

// Unloaded returns an error if one of the saved zones did not fit in memory, so that r lacks its content.
func (r *Saved) Unloaded(ids ...zone.ID) error {
	for _, id := range ids {
		if u, ok := r.unloaded[id]; ok && u.standIn != nil {
			return &model.ProblemsError{Problems: []model.Problem{{Zone: u.standIn.Name.String(), Code: u.problem.Code, Message: u.problem.Message}}}
		}
	}
	return nil
}
