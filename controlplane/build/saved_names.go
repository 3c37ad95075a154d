package build

import (
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/controlplane/ownership"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// zoneSet holds what follows from the IDs and names of the saved and the live zones. Most changes
// leave those as they are, so successive builds share it. It is immutable.
type zoneSet struct {
	saved   []*zone.Zone       // sorted by ID
	live    *snapshot.Snapshot // may be nil
	unsaved []zone.ID          // the live zones that have no rows
	nested  *nestedIDs
}

// nestedIDs caches the sorted IDs of the zones that are above or below another one.
type nestedIDs struct {
	once sync.Once
	ids  []zone.ID
}

// zoneSetOf returns the set of r, before any zone is excluded.
func (s *Builder) zoneSetOf(r *Saved) *zoneSet {
	set := &zoneSet{saved: make([]*zone.Zone, len(r.Zones)), live: r.Old}
	for i := range r.Zones {
		set.saved[i] = r.Zones[i].Zone
	}
	if last := s.lastSet.Load(); last != nil && last.sameZones(set) {
		set.unsaved, set.nested = last.unsaved, last.nested
	} else {
		set.unsaved, set.nested = set.findUnsaved(), new(nestedIDs)
	}
	s.lastSet.Store(set)
	return set
}

func (s *zoneSet) sameZones(other *zoneSet) bool {
	if !slices.EqualFunc(s.saved, other.saved, func(a, b *zone.Zone) bool { return a == b || a.ID == b.ID && a.Name == b.Name }) {
		return false
	}
	return s.live == other.live || s.live != nil && other.live != nil && s.live.Len() == other.live.Len() && len(other.live.Delta(s.live).Removed) == 0
}

func (s *zoneSet) findUnsaved() (ids []zone.ID) {
	if s.live == nil {
		return nil
	}
	rest := s.saved
	for z := range s.live.Zones() {
		for len(rest) > 0 && rest[0].ID < z.ID {
			rest = rest[1:]
		}
		if len(rest) == 0 || rest[0].ID != z.ID {
			ids = append(ids, z.ID)
		} else {
			rest = rest[1:]
		}
	}
	return ids
}

func (s *zoneSet) nestedZones() []zone.ID {
	s.nested.once.Do(func() {
		s.nested.ids = ownership.Nested(func(yield func(ownership.Zone) bool) {
			for _, z := range s.saved {
				if !yield(ownership.Zone{ID: z.ID, Name: z.Name}) {
					return
				}
			}
			for _, id := range s.unsaved {
				if !yield(ownership.Zone{ID: id, Name: s.live.Zone(id).Name}) {
					return
				}
			}
		})
	})
	return s.nested.ids
}
