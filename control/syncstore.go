package control

import (
	"context"

	"github.com/guardyn-edge/guardyn/zone"
)

// SyncStore is an optional extension of Store that a Syncer needs.
type SyncStore interface {
	// ReadZone returns a zone's content from one consistent read, or ErrNotFound if the zone is not
	// in workspace ws.
	ReadZone(ctx context.Context, ws string, id zone.ID) (ZoneContent, error)
	// ChangeZones saves the changes in order, with their audit entries, in one transaction. It
	// returns a *ZoneChangedError if a new zone already exists in ws, or if any other zone is not in
	// ws at the given revision. It returns a *ZoneClashError as CreateZone does.
	ChangeZones(ctx context.Context, ws string, changes []ZoneChange) error
}

// ZoneContent is everything stored in a zone at one revision.
type ZoneContent struct {
	Revision int64
	Records  []RecordRow
	Objects  []ObjectRow
}

// ZoneChange creates, edits or deletes one zone.
type ZoneChange struct {
	Zone           ZoneRow // Revision is a precondition, unless Create is set
	Create, Delete bool
	Records        RecordChange // Tell must be nil
	PutObjects     []ObjectRow
	DeleteObjects  []ObjectRow // only Kind and Name are used
	Audit          []AuditEntry
}

// ZoneChangedError reports that a zone changed after a sync compared it. It matches ErrConflict.
type ZoneChangedError struct{ Zone string }

func (e *ZoneChangedError) Error() string {
	return "zone " + e.Zone + " was edited concurrently; nothing was changed"
}

func (e *ZoneChangedError) Is(target error) bool { return target == ErrConflict }
