package control

import (
	"context"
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

// PurgeStore stores the purge log. Sequence numbers are assigned in commit order without gaps, so a
// reader never misses a purge below the highest number it has read.
type PurgeStore interface {
	// AddPurge stores n.Row and its audit entry, prunes the log, and returns the new sequence
	// number. If a rate limit is exceeded, it changes nothing and returns a *PurgeRateError. The
	// caller must check that the workspace may purge the zone.
	AddPurge(ctx context.Context, n NewPurge) (uint64, error)
	// PurgesAfter returns the purges that follow a position, from one consistent read. The most
	// argument limits their number. It also stops once the total size of their values reaches
	// bytes.
	PurgesAfter(ctx context.Context, after seal.PurgeMark, most, bytes int) (PurgeBatch, error)
	// Purge returns a purge by ID, or ErrNotFound if the workspace and zone have no such purge.
	Purge(ctx context.Context, ws string, of zone.Name, purge string) (PurgeRow, error)
	// ListPurges lists a workspace's purges of a zone, newest first. The page key is the ID.
	ListPurges(ctx context.Context, ws string, of zone.Name, p Page) ([]PurgeRow, error)
	// PurgeIDs maps sequence numbers to purge IDs, omitting numbers that are not in the log.
	PurgeIDs(ctx context.Context, numbers []uint64) (map[uint64]string, error)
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
