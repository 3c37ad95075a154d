package standalone

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/datadir"
	"github.com/guardyn-edge/guardyn/controlplane/authority"
	"github.com/guardyn-edge/guardyn/controlplane/store"
)

// RaiseSerials lets secondaries follow the restored server in dir, and returns the number of zones.
//
// It does nothing if a node may have survived. That node sends its serials back, or else the recovery
// raises them. Until then, a higher serial would make secondaries give up newer records for the backup's.
func RaiseSerials(ctx context.Context, dir string) (zones int, err error) {
	if exists(filepath.Join(dir, nodeDir)) {
		return 0, nil
	}
	db, err := store.Open(ctx, datadir.DatabaseURL(dir))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	nodes, err := db.ListNodes(ctx)
	if err != nil {
		return 0, err
	}
	for _, n := range nodes {
		if n.Name != NodeName && !n.LastSeen.IsZero() {
			return 0, nil
		}
	}
	return authority.SkipLostSerials(ctx, db.Tables().DNS)
}
