package controlhost

import (
	"context"

	"github.com/guardyn-edge/guardyn/controlplane/ownership"
)

// publishZoneOwners keeps nodes informed of each zone's workspace until ctx is done.
func (c *Control) publishZoneOwners(ctx context.Context) {
	ownership.PublishOwnersUntilDone(ctx, c.db.Tables().ZoneOwners, c.cfg.Logger)
}
