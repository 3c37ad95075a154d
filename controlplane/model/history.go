package model

import (
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// ZoneRecord holds what is stored about individual zones when a version is published or proposed.
type ZoneRecord struct {
	Changed []ChangedZone // empty unless the version is new
	Sources []ZoneSource  // may repeat stored sources
	// Proposed and RolledBack are stored until their Version goes live. The store sets the Rollout
	// of those in Proposed.
	Proposed, RolledBack []ZoneAttempt
	// Retried holds the IDs of attempts to delete when this version goes live.
	Retried []string
	Edits   []ZoneChange // changes to saved rows, each in its Zone.Workspace

	Credits Credits
}

// ChangedZone is a zone in which a version differs from its parent.
type ChangedZone struct {
	Zone         zone.ID
	Action       string // add, change or remove
	RestoredFrom uint64 // the version that the zone was rolled back to, or 0
}

// ChangedZones compares next with parent, which may be nil.
func ChangedZones(parent, next *snapshot.Snapshot) (changed []ChangedZone) {
	delta := next.Delta(parent)
	for _, z := range delta.Removed {
		changed = append(changed, ChangedZone{Zone: z.ID, Action: snapshot.ActionRemove})
	}
	for _, z := range delta.Changed {
		action := snapshot.ActionChange
		if ZoneIn(parent, z.ID) == nil {
			action = snapshot.ActionAdd
		}
		changed = append(changed, ChangedZone{Zone: z.ID, Action: action})
	}
	return changed
}

// ZoneIn returns a zone of s, or nil. s may be nil.
func ZoneIn(s *snapshot.Snapshot, id zone.ID) *zone.Zone {
	if s == nil {
		return nil
	}
	return s.Zone(id)
}

// ZoneVersion is a version that changed a zone.
type ZoneVersion struct {
	Version, ParentVersion uint64
	Action                 string
	RestoredFrom           uint64
	CreatedAt              time.Time
	CreatedBy, Message     string
	Activated              bool // the version has been live
	Pruned                 bool
	Live                   bool // the zone's live content comes from this version; not set by the store
	// ContentFrom is the version that introduced the content of RestoredFrom; not set by the store.
	ContentFrom uint64
}

// ZoneSource holds what a snapshot omits from a zone: descriptions, disabled rules and disabled
// origins.
type ZoneSource struct {
	Zone   zone.ID
	Served string // hash of the served rulesets and pools
	Body   string // JSON of their saved form; empty if that is the same
}

// ZoneAttempt is a set of edits to a zone that was rolled back, proposed or withheld.
type ZoneAttempt struct {
	ID      string
	Zone    zone.ID
	Version uint64            // a version that contains the edits
	Rollout barrier.RolloutID // empty for a rollback
	Edits   []byte            // opaque fingerprints
	Reason  string            // why the edits were harmful, if known; shown to the zone's workspace
	// Withheld means that automatic publishing left the edits out. Version was live at the time.
	Withheld bool

	// Values holds opaque fingerprints of the values that the edits gave to their items.
	Values []byte
}

// VersionZones describes the zones that a version changed.
type VersionZones struct {
	Total int
	First []OwnedName // by name
}

// OwnedName is the name of a zone, and that of its workspace unless the workspace was deleted.
type OwnedName struct{ Name, Workspace string }
