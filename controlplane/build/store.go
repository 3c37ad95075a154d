package build

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Store reads what a build needs.
//
// A method without a comment is described in the first package that uses it.
type Store interface {
	// ReadConfiguration returns the saved zones of all workspaces, ordered by zone ID, with their
	// workspace plans' ceilings. It uses one consistent read.
	ReadConfiguration(ctx context.Context) ([]snapshot.ZoneInput, error)
	Sealed(ctx context.Context, version uint64) (seal.Sealed, error)
	SnapshotByVersion(ctx context.Context, version uint64) (model.SnapshotRow, error)
	WorkspaceByID(ctx context.Context, id string) (model.Workspace, error)
	ListNodes(ctx context.Context) ([]model.Node, error) // sorted by name
	// ZoneEditors returns up to 100 sorted actors who edited a zone at or after since, which may be
	// zero. It omits edits that precede the zone's creation or its last discard.
	ZoneEditors(ctx context.Context, ws string, name zone.Name, since time.Time) ([]string, error)
	ZoneOwners(ctx context.Context, ids []zone.ID) (map[zone.ID]string, error)
	ZonesNamed(ctx context.Context, name zone.Name) (map[zone.ID]string, error)
	LastZoneVersion(ctx context.Context, ids []zone.ID, version uint64) (model.ZoneVersion, error)
	ZoneSource(ctx context.Context, id zone.ID, served string, version uint64) (string, error)
	// ZoneAttempts returns the attempts of the zones. Those of one zone are ordered by version.
	ZoneAttempts(ctx context.Context, ids []zone.ID) ([]model.ZoneAttempt, error)
}
