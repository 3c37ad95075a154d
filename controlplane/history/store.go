package history

import (
	"context"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// Store holds the published versions and the saved zones.
//
// A method without a comment is described in the first package that uses it.
type Store interface {
	ZoneByName(ctx context.Context, ws string, name zone.Name) (model.ZoneRow, error)
	History(ctx context.Context, p model.Page) ([]model.SnapshotRow, error)
	WorkspaceByID(ctx context.Context, id string) (model.Workspace, error)
	ZoneOwners(ctx context.Context, ids []zone.ID) (map[zone.ID]string, error)
	// ZoneVersions lists the versions that changed any of the zones, newest first. ids must not be
	// empty. The page key is the version in decimal.
	ZoneVersions(ctx context.Context, ids []zone.ID, p model.Page) ([]model.ZoneVersion, error)
	LastZoneVersion(ctx context.Context, ids []zone.ID, version uint64) (model.ZoneVersion, error)
	ZoneSource(ctx context.Context, id zone.ID, served string, version uint64) (string, error)
	// Prune deletes the payloads of old versions, and the exported audit entries, and may be interrupted.
	// It retains the live version, the version of an open rollout, and their parents.
	Prune(ctx context.Context, p Pruning) (PruneResult, error)
	ReadZone(ctx context.Context, ws string, id zone.ID) (model.ZoneContent, error)
	ChangeZones(ctx context.Context, ws string, changes []model.ZoneChange) error
}
