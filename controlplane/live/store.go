package live

import (
	"context"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
)

// Store holds the published versions and their activations.
//
// A method without a comment is described in the first package that uses it.
type Store interface {
	Platform(ctx context.Context) (model.Platform, error)
	// RecordAhead stores n and writes the audit entry if n is newer than any stored AheadNode, and is
	// either newer than the platform's epoch and generation or Missing from the current epoch.
	RecordAhead(ctx context.Context, n model.AheadNode, a model.AuditEntry) (recorded bool, err error)
	// Live returns the live snapshot's row, or ErrNotFound if nothing is published.
	Live(ctx context.Context) (model.SnapshotRow, error)
	// Sealed returns the signed payload of a version, or ErrNotFound.
	Sealed(ctx context.Context, version uint64) (seal.Sealed, error)
	// SnapshotByVersion returns the row of a version without its payload, or ErrNotFound.
	SnapshotByVersion(ctx context.Context, version uint64) (model.SnapshotRow, error)
	// Activated returns the version and content hash of an activation, which may be a trial. It
	// returns ErrNotFound if there was no such activation.
	Activated(ctx context.Context, epoch, generation uint64) (version uint64, contentHash string, err error)
	// History lists snapshots, newest first. The page key is the version in decimal.
	History(ctx context.Context, p model.Page) ([]model.SnapshotRow, error)
	// Revisions returns, in one cheap query, the counters used to invalidate in-memory caches.
	Revisions(ctx context.Context) (model.Revisions, error)

	// RolloutRows returns the rows for ids in any order, omitting unknown IDs.
	RolloutRows(ctx context.Context, ids []barrier.RolloutID) ([]model.RolloutRow, error)

	// Endorsements and AddEndorsement access a set of statements made by seal.Endorse.
	Endorsements(ctx context.Context) ([]string, error)
	AddEndorsement(ctx context.Context, signed string) error
}
