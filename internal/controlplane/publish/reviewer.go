package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/internal/controlplane/live"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/review"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Limits of a verbose plan. Later zones have only their summary.
const (
	maxReviewZones = 1000
	maxReviewBytes = 16 << 20
)

// Reviewer compares the saved configuration with the live one, and versions with each other.
type Reviewer struct {
	versions    *live.Versions
	builder     *Builder
	previews    *Previews
	zoneHistory *ZoneHistory
}

// PlanRequest selects a plan. Scope and HoldBroken are as in ApplyRequest.
type PlanRequest struct {
	Scope      *Scope
	HoldBroken bool
	Verbose    bool // add the content of the changed objects, and who edited
}

// PlanReport describes what an apply would do. Live is nil before the first publication.
type PlanReport struct {
	Plan *snapshot.Plan // includes build warnings
	Live *model.SnapshotRow
	// Ahead, if non-nil, is the node whose newer activation blocks signing.
	Ahead *model.AheadNode
	// Impact is set only by PlanImpact.
	Impact *Impact

	live, candidate *snapshot.Snapshot
}

// Plan builds the saved configuration and compares it with the live snapshot. It returns a
// *ProblemsError if the build fails. The caller must be an operator or an admin who may publish,
// or have a token with the plan action.
func (r *Reviewer) Plan(ctx context.Context, p model.Principal, req PlanRequest) (PlanReport, error) {
	scope, err := publishScope(p, model.TokenPlan, req.Scope)
	if err != nil {
		return PlanReport{}, err
	}
	done, err := r.builder.buildSlotFor(ctx, p)
	if err != nil {
		return PlanReport{}, err
	}
	defer done()
	pre, err := r.builder.preview(ctx, buildOptions{Scope: scope, HoldBroken: req.HoldBroken})
	if err != nil && isTenant(p) {
		err = concealError(err)
	}
	if err == nil && req.Verbose {
		err = errors.Join(addObjects(pre.plan, pre.baseline(), pre.snap, r.liveSource(ctx, pre.savedRows), savedSource(pre.built)), r.addEditors(ctx, pre))
	}
	if err != nil {
		return PlanReport{}, err
	}
	if isTenant(p) {
		concealPlan(pre.plan)
		return PlanReport{Plan: pre.plan, Live: concealLive(pre.live), live: pre.baseline(), candidate: pre.snap}, nil
	}
	return PlanReport{Plan: pre.plan, Live: pre.live, Ahead: pre.platform.Ahead, live: pre.baseline(), candidate: pre.snap}, nil
}

// Diff returns the verbose plan from one version to another. If ref is empty, it covers all zones
// and the caller must be an operator. Viewers can compare one zone of their workspace.
func (r *Reviewer) Diff(ctx context.Context, p model.Principal, from, to uint64, ref string) (*snapshot.Plan, error) {
	workspace, err := "", model.RequireOperator(p)
	if err != nil && ref != "" {
		workspace, err = p.Workspace, model.Require(p, model.RoleViewer)
	}
	var ids []zone.ID
	if err == nil && ref != "" {
		ids, err = r.zoneHistory.ids(ctx, p, ref, workspace)
	}
	if err != nil {
		return nil, err
	}
	done, err := r.builder.buildSlotFor(ctx, p)
	if err != nil {
		return nil, err
	}
	defer done()
	old, err := r.versions.OpenVersion(ctx, from)
	if err != nil {
		return nil, err
	}
	next, err := r.versions.OpenVersion(ctx, to)
	if err != nil {
		return nil, err
	}
	var plan *snapshot.Plan
	if ref == "" {
		plan = snapshot.Diff(old.Snap, next.Snap)
	} else {
		plan = snapshot.DiffZones(old.Snap, next.Snap, ids)
	}
	if err := r.addWorkspaces(ctx, plan); err != nil {
		return nil, err
	}
	return plan, addObjects(plan, old.Snap, next.Snap, r.sourceIn(ctx, from), r.sourceIn(ctx, to))
}

// addWorkspaces names the current workspace of each zone in a comparison of two versions.
func (r *Reviewer) addWorkspaces(ctx context.Context, plan *snapshot.Plan) error {
	ids := make([]zone.ID, len(plan.Zones))
	for i, z := range plan.Zones {
		ids[i] = z.ID
	}
	owners, err := r.builder.store.ZoneOwners(ctx, ids)
	if err != nil {
		return err
	}
	return r.builder.nameWorkspaces(ctx, plan, func(id zone.ID) string { return owners[id] })
}

// Pending returns the objects of one of the caller's zones that differ from the live version, even
// if the zone is invalid or deleted. Only c.Objects is set. It requires the viewer role.
func (r *Reviewer) Pending(ctx context.Context, p model.Principal, ref string) (c snapshot.ZoneChange, err error) {
	if err := model.Require(p, model.RoleViewer); err != nil {
		return c, err
	}
	ids, err := r.zoneHistory.ids(ctx, p, ref, p.Workspace)
	if err != nil {
		return c, err
	}
	done, err := r.builder.buildSlotFor(ctx, p)
	if err != nil {
		return c, err
	}
	defer done()
	saved, err := r.builder.readSaved(ctx)
	if err != nil {
		return c, err
	}
	var next *zone.Zone
	named := func(z *zone.Zone, _ string) bool { return slices.Contains(ids, z.ID) }
	built := r.builder.compose(saved, snapshot.Sources{Saved: named}, false)
	for z := range built.Selected() {
		next = cmp.Or(z.Served, z.Saved, next)
	}
	c.Objects, err = review.Described(firstIn(saved.old, ids), next, r.liveSource(ctx, saved), savedSource(built))
	return c, err
}

// sourceIn finds the saved form of the zones of a version.
func (r *Reviewer) sourceIn(ctx context.Context, version uint64) review.Source {
	return func(served *zone.Zone) (*zone.Zone, error) {
		z, _, err := savedForm(ctx, r.builder.store, served, version)
		return z, err
	}
}

// liveSource is sourceIn for the live version, if there is one.
func (r *Reviewer) liveSource(ctx context.Context, saved *savedRows) review.Source {
	return r.sourceIn(ctx, cmp.Or(saved.live, new(model.SnapshotRow)).Version)
}

// savedSource finds the saved form of the zones that a build selected.
func savedSource(built *snapshot.Composition) review.Source {
	byID := sync.OnceValue(func() map[zone.ID]*zone.Zone {
		all := map[zone.ID]*zone.Zone{}
		for z := range built.Selected() {
			if !z.Held {
				all[z.ID] = z.Saved
			}
		}
		return all
	})
	return func(served *zone.Zone) (*zone.Zone, error) { return byID()[served.ID], nil }
}

// addObjects adds the content of each change to the plan from old to next.
func addObjects(plan *snapshot.Plan, old, next *snapshot.Snapshot, oldSource, nextSource review.Source) (err error) {
	removed := sync.OnceValue(func() map[zone.Name]*zone.Zone {
		byName := map[zone.Name]*zone.Zone{}
		for _, z := range next.Delta(old).Removed {
			byName[z.Name] = z
		}
		return byName
	})
	size := 0
	for i := range plan.Zones {
		z := &plan.Zones[i]
		if z.ObjectsOmitted = i >= maxReviewZones || size > maxReviewBytes; z.ObjectsOmitted {
			continue
		}
		before := model.ZoneIn(old, z.ID)
		if before == nil && z.Action == snapshot.ActionChange {
			before = removed()[z.Name] // the zone was deleted and created again
		}
		if z.Objects, err = review.Described(before, next.Zone(z.ID), oldSource, nextSource); err != nil {
			return fmt.Errorf("comparing zone %s: %w", z.Name, err)
		}
		for _, o := range z.Objects {
			size += len(o.Name) + len(o.Before) + len(o.After)
		}
	}
	return nil
}

func (r *Reviewer) addEditors(ctx context.Context, pre preview) (err error) {
	for i := range min(len(pre.plan.Zones), maxReviewZones) {
		z := &pre.plan.Zones[i]
		if z.EditedBy, err = r.builder.editors(ctx, pre.savedRows, z.ID, z.Name); err != nil {
			return fmt.Errorf("finding the editors of %s: %w", z.Name, err)
		}
	}
	return nil
}

// PlanImpact is like Plan, and also has the nodes replay recent traffic against the change. Predicted
// harm marks the plan as disruptive. It allocates no version or generation, and holds no lock while it
// waits for the nodes.
//
// The caller must be allowed to publish the zones, because the counts for well-chosen rules reveal the
// contents of requests.
func (r *Reviewer) PlanImpact(ctx context.Context, p model.Principal, req PlanRequest) (PlanReport, error) {
	if err := mayPublish(p, model.TokenPublish); err != nil {
		return PlanReport{}, err
	}
	report, err := r.Plan(ctx, p, req)
	if err != nil {
		return report, err
	}
	change := sides{report.live, report.candidate}
	if report.Impact, err = r.previews.replayFor(ctx, p, change, report.Plan); err != nil {
		return PlanReport{}, err
	}
	return report, nil
}

// replayFor replays a plan for someone who may publish it, and marks the harm in the plan. The
// result also says which zones a safe change would try.
func (s *Previews) replayFor(ctx context.Context, p model.Principal, change sides, plan *snapshot.Plan) (impact *Impact, err error) {
	if !isTenant(p) {
		impact, err = s.replay(ctx, "", change)
	} else if impact, err = s.replay(ctx, p.Workspace, change); err == nil {
		impact = change.concealImpact(impact, plan.Zones)
	}
	if err != nil {
		return nil, err
	}
	markHarm(plan, impact.Effects)
	return change.withTrials(impact, plan.Zones), nil
}
