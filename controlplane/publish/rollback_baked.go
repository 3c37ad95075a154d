package publish

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// recentRollouts is the number of rollouts that the choice of a rollback's target considers.
const recentRollouts = 100

// skipUnbaked moves t, a rollback to the live version's parent, back to the last version that
// contains no change in its bake period. Each zone that goes further back is marked as disruptive.
// On an error t keeps the parent, because this check must not prevent a rollback.
func (s *Rollbacks) skipUnbaked(ctx context.Context, t *target) *target {
	unbaked, err := s.oldestUnbaked(ctx, t.row)
	if err == nil && unbaked.ParentVersion == 0 {
		return t
	}
	var baked *target
	if err == nil {
		baked, err = s.versionTarget(ctx, RollbackRequest{Version: unbaked.ParentVersion})
	}
	if err != nil {
		s.log.Warn("could not find the last baked version; the rollback targets the parent", "error", err)
		return t
	}
	further := map[zone.ID]bool{}
	for _, c := range model.ChangedZones(baked.Snap, t.Snap) {
		further[c.Zone] = true
	}
	text := fmt.Sprintf("goes back to version %d, because version %d has not finished its bake; to undo only version %d, run gdn rollback %d",
		baked.row.Version, unbaked.Version, t.undoes, t.row.Version)
	for i := range baked.Plan.Zones {
		if z := &baked.Plan.Zones[i]; further[z.ID] {
			z.Disruptive, baked.Plan.Disruptive = true, true
			z.Lines = append(z.Lines, snapshot.Line{Kind: "zone", Text: text, Disruptive: true})
		}
	}
	return baked
}

// bakeHoldsTarget reports whether a rollout is a coordinated apply, whose bake moves the target. Safe
// changes bake routinely, so going back beyond them would undo colleagues' work.
func (s *Rollbacks) bakeHoldsTarget(ctx context.Context, id barrier.RolloutID) bool {
	o, err := s.store.Observation(ctx, string(id))
	return err != nil || o.Terms.Replay
}

// oldestUnbaked returns the oldest of row and its ancestors whose bake period has not ended, or the
// zero value. A bake that stopped early has proved nothing, so its full period counts.
func (s *Rollbacks) oldestUnbaked(ctx context.Context, row model.SnapshotRow) (oldest model.SnapshotRow, err error) {
	recent, err := s.cohort.Rollouts(ctx, recentRollouts, 0)
	confirmed := map[barrier.RolloutID]barrier.Rollout{}
	for _, ro := range recent {
		if ro.State == barrier.Confirmed {
			confirmed[ro.ID] = ro
		}
	}
	if err != nil || len(confirmed) == 0 {
		return oldest, err
	}
	clock, err := s.cohort.Current(ctx)
	if err != nil {
		return oldest, err
	}
	settings, err := s.store.RolloutRows(ctx, slices.Collect(maps.Keys(confirmed)))
	var baking []uint64
	for _, r := range settings {
		if ro, bake := confirmed[r.ID], r.Trial.BakeTime(); bake > 0 && clock.Now.Sub(ro.DecidedAt) < bake && s.bakeHoldsTarget(ctx, ro.ID) {
			baking = append(baking, ro.Version)
		}
	}
	for err == nil && len(baking) > 0 {
		if slices.Contains(baking, row.Version) {
			oldest = row
		}
		if row.ParentVersion < slices.Min(baking) {
			break
		}
		row, err = s.store.SnapshotByVersion(ctx, row.ParentVersion)
	}
	return oldest, err
}
