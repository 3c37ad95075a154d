package controlhost

import (
	"context"

	"github.com/guardyn-edge/guardyn/internal/controlplane/zoneowners"
)

// publishZoneOwners keeps nodes informed of each zone's workspace until ctx is done.
func (c *Control) publishZoneOwners(ctx context.Context) {
	zoneowners.Run(ctx, c.db.Tables().ZoneOwners, c.cfg.Logger)
}
