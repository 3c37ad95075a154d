package publish

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

// QueueStore stores changes. It must use the same database as Store.
//
// A change becomes Published in the transaction that makes its version live, which may be the one
// that confirms its rollout. That transaction also applies its ZoneContent.Saves, except to items
// that have been edited since, and marks the changes that it undoes.
type QueueStore interface {
	TurnStore
	rollout.ChangeReader

	// Add stores a queued or failed change. It returns a *change.LimitError if that would exceed a
	// limit, and ErrExists if ByKey would find the change's key.
	Add(ctx context.Context, c *change.Change) error
	// Get returns a change, or ErrNotFound.
	Get(ctx context.Context, id string) (*change.Change, error)
	// ByKey returns the change that a user made with an idempotency key since the given time, or
	// ErrNotFound. It ignores an immediate change that ended without a version.
	ByKey(ctx context.Context, userID, key string, since time.Time) (*change.Change, error)
	Backlog(ctx context.Context) (*change.Backlog, error)

	// Update stores the progress of each change that is still queued. It returns how many were.
	Update(ctx context.Context, changes []*change.Change, audit ...model.AuditEntry) (int, error)
	// Interrupt marks those of the changes that are on trial as interrupted.
	Interrupt(ctx context.Context, changes []*change.Change) error
	// Settle stores the progress of the changes of a failed rollout, unless it is already stored. It
	// forgets the attempts of those that are queued again, and counts a failure for each guilty
	// workspace.
	Settle(ctx context.Context, id barrier.RolloutID, changes []*change.Change, guilty []string, now time.Time) error
	// Committer returns a Committer that also stores the content of the changes and moves them to
	// the version. It fails with ErrConflict unless they are all queued. Changes that are passed as
	// Failed are those that the version overtakes. The same transaction stores their progress, or marks
	// them as Overtaken if they are on trial.
	Committer(changes []*change.Change) rollout.Committer

	SetFreeze(ctx context.Context, f change.Freeze, a model.AuditEntry) error
	// Prune deletes some of the finished changes that are older than the given time, except those of
	// the live version.
	Prune(ctx context.Context, before time.Time) error

	// Between returns up to limit changes whose IDs are from first to last. An empty workspace matches all.
	Between(ctx context.Context, workspace, first, last string, limit int) ([]*change.Change, error)
	// MarkRefused stores Retry.Refused of a failed change.
	MarkRefused(ctx context.Context, c *change.Change) error
}
