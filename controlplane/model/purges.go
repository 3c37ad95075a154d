package model

import (
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// PurgeRow is a stored purge with its author and its user-visible ID, a UUIDv7.
type PurgeRow struct {
	ID        string
	Workspace string
	By        string
	zone.Purge
}

// Mark returns the log position just after r.
func (r PurgeRow) Mark() seal.PurgeMark { return seal.PurgeMark{Sequence: r.Sequence, ID: r.ID} }

// NewPurge is a purge to store, with the rate and retention limits to enforce.
type NewPurge struct {
	Row   PurgeRow // the store assigns Sequence
	Audit AuditEntry
	// ZoneMost and WorkspaceMost limit the purges per zone and per workspace within Window.
	ZoneMost, WorkspaceMost int
	Window                  time.Duration
	// A purge and all earlier ones are deleted once it is older than KeepAge or has KeepRows
	// successors.
	KeepAge  time.Duration
	KeepRows int
}

// PurgeBatch is a contiguous range of the purge log.
type PurgeBatch struct {
	// Known reports whether the log still has every purge after the requested position. If not,
	// Rows is empty.
	Known bool
	Rows  []PurgeRow // in sequence order
	Head  seal.PurgeMark
}

// PurgeRateError reports that a purge rate limit was exceeded. Nothing was changed.
type PurgeRateError struct {
	Of     string // zone or workspace
	Most   int
	Window time.Duration
}

func (e *PurgeRateError) Error() string {
	return fmt.Sprintf("reached the limit of %d purges per %s within %s: wait, or combine several values in one purge", e.Most, e.Of, e.Window)
}
