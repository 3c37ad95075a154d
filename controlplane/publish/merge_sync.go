package publish

import (
	"context"

	"github.com/guardyn-edge/guardyn/controlplane/change"
)

// runSync runs the operations of a sync, and refuses it if they reverse a direct edit without consent. The
// request has been checked for that, but other changes may have gone first. c is the last of z.changes.
func (m *merger) runSync(ctx context.Context, mg *merged, z *mergedZone, c *change.Change, content *change.ZoneContent) error {
	before := z.Live
	if err := m.runOps(ctx, mg, &z.Zone, c, content); err != nil || c.DryRun {
		return err
	}
	stored, err := m.store.SyncBase(ctx, z.Ref.ID)
	if err != nil {
		return err
	}
	base := change.SyncBaseOf(stored)
	for _, earlier := range z.changes[:len(z.changes)-1] {
		base.Follow(earlier, z.Ref.ID)
	}
	effects, err := base.Reversals(before, z.Live)
	if err != nil {
		return err
	}
	if why := change.SyncRefusal(effects, c.Accept); why != nil {
		return why
	}
	return nil
}
