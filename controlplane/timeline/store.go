package timeline

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// Store reads the changes, versions and activations. No argument ids may be empty.
//
// A method without a comment is described in the first package that uses it.
type Store interface {
	ZoneVersions(ctx context.Context, ids []zone.ID, p model.Page) ([]model.ZoneVersion, error)
	LastZoneVersion(ctx context.Context, ids []zone.ID, version uint64) (model.ZoneVersion, error)
	ZoneSource(ctx context.Context, id zone.ID, served string, version uint64) (string, error)
	LoadContent(ctx context.Context, changes []*change.Change) error

	// ZoneVersionsAmong returns those of at most model.MaxPage versions that changed any of the zones.
	ZoneVersionsAmong(ctx context.Context, ids []zone.ID, versions []uint64) ([]model.ZoneVersion, error)
	// StoredVersions describes those of the versions that exist.
	StoredVersions(ctx context.Context, versions []uint64) (map[uint64]StoredVersion, error)
	// ChangesIn returns, without their content, at least the changes of the zones whose last version
	// is one of at most model.MaxPage versions.
	ChangesIn(ctx context.Context, ids []zone.ID, versions []uint64) ([]*change.Change, error)
	// ContentSizes returns the size in bytes of the content of each change, by its ID.
	ContentSizes(ctx context.Context, changes []*change.Change) (map[string]int64, error)
	// Rollbacks lists up to q.Limit rollbacks of the platform, newest first.
	Rollbacks(ctx context.Context, ids []zone.ID, q RollbackQuery) ([]Rollback, error)
	// Branches returns the parent of each version from oldest on that does not directly follow it.
	Branches(ctx context.Context, oldest uint64) (map[uint64]uint64, error)
	// Users returns the users with these email addresses who are operators or members of a workspace.
	// The value is true for an operator.
	Users(ctx context.Context, workspace string, emails []string) (map[string]bool, error)
}

// EditorStore knows who made the saved edits that a version published.
type EditorStore interface {
	// VersionEditors returns the editors of some zones in each of at most model.MaxPage versions.
	VersionEditors(ctx context.Context, ids []zone.ID, versions []uint64) (map[uint64][]string, error)
}

// Position is a place in the order of activations and rollouts. The zero value is none.
type Position struct{ Epoch, Generation uint64 }

// StoredVersion says how a version was published, and what remains of it.
type StoredVersion struct {
	Position // of its first activation or rollout
	// Rollout is the rollout that proposed it, if any. Tried means that nodes served it in a trial.
	Rollout barrier.RolloutID
	Tried   bool
	Bytes   int64
	Pruned  bool
}

// RollbackQuery selects rollbacks. Zero fields other than Limit match everything.
type RollbackQuery struct {
	Before   Position
	From, To uint64
	Limit    int
}

// Rollback is an activation that a rollback made.
type Rollback struct {
	Position
	From, To uint64 // the live version before and after it
	By       string
	At       time.Time
	// Rollout and Message are set if it was coordinated.
	Rollout barrier.RolloutID
	Message string
	// Alters means that To was stored earlier, and that a version between From and To changed one of
	// the zones. A rollback of single zones makes a new version instead.
	Alters bool
}
