package model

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

	// Kept lists the items whose edits, and editors, outlast a discard.
	Kept []string
	// Indirect marks a sync, or a return to earlier content. Its edits do not enter the zone's sync base.
	Indirect bool
	// Synced, if set, makes this the update of a zone's sync base, which needs only Zone.ID and edits
	// nothing. It holds objects as a sync's file has them. An absent one has no body.
	Synced []ObjectRow
}

// ZoneChangedError reports that a zone changed after a sync compared it. It matches ErrConflict.
type ZoneChangedError struct{ Zone string }

func (e *ZoneChangedError) Error() string {
	return "zone " + e.Zone + " was edited concurrently; nothing was changed"
}

func (e *ZoneChangedError) Is(target error) bool { return target == ErrConflict }
