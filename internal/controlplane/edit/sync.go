package edit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/config/gitops"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/memory"
)

// Syncer makes a workspace's zones match a set of files, in one transaction.
type Syncer struct {
	store Store
	zones *Zones
}

// Authorize checks that p may sync. A dry run requires the viewer role, and saving requires editor.
func (y *Syncer) Authorize(p model.Principal, dryRun bool) error {
	if dryRun {
		return model.Require(p, model.RoleViewer)
	}
	return model.Require(p, model.RoleEditor)
}

// Sync compares the wanted zones with the saved ones and, unless o.DryRun is set, saves the
// difference. It saves either everything or nothing.
func (y *Syncer) Sync(ctx context.Context, p model.Principal, wanted []*gitops.Zone, o gitops.Options) (*gitops.Plan, error) {
	if err := y.Authorize(p, o.DryRun); err != nil {
		return nil, err
	}
	nameServers, err := y.zones.nameServers.Get(ctx)
	if err != nil {
		return nil, err
	}
	run := &syncRun{Syncer: y, p: p, nameServers: nameServers, dryRun: o.DryRun, changes: map[string][]model.ZoneChange{}}
	if err := run.compareAll(ctx, wanted, o.Prune && !o.KeepZones); err != nil {
		return nil, err
	}
	plan := &run.plan
	if name, changed := plan.ChangedSince(o.Expected); changed {
		return nil, &model.ZoneChangedError{Zone: name}
	}
	if len(run.problems) > 0 {
		return nil, &model.ProblemsError{Problems: run.problems}
	}
	if o.DryRun || len(plan.Zones) == 0 {
		return plan, nil
	}
	if err := plan.CheckRemovals(o); err != nil {
		return nil, err
	}
	// Deletions come last, because owning a parent zone is what permits creating its child.
	err = y.store.ChangeZones(ctx, p.Workspace,
		slices.Concat(run.changes[gitops.Add], run.changes[gitops.Change], run.changes[gitops.Remove]))
	if _, ok := errors.AsType[*model.ZoneClashError](err); ok {
		return nil, model.ClashToProblem(err)
	}
	if err != nil {
		return nil, fmt.Errorf("saving the sync: %w", err)
	}
	return plan, nil
}

// syncRun accumulates the result of one sync's comparison.
type syncRun struct {
	*Syncer
	p        model.Principal
	plan     gitops.Plan
	changes  map[string][]model.ZoneChange // by sign
	problems []model.Problem
	dryRun   bool

	nameServers []string
}

func (r *syncRun) compareAll(ctx context.Context, wanted []*gitops.Zone, prune bool) error {
	saved := map[string]model.ZoneRow{}
	for page := (model.Page{Limit: model.MaxPage}); ; {
		l, err := r.zones.ListZones(ctx, r.p, page)
		if err != nil {
			return err
		}
		for _, z := range l.Items {
			saved[z.Name.String()] = z
		}
		if page.After = l.Next; l.Next == "" {
			break
		}
	}
	byName := func(a, b *gitops.Zone) int { return a.Name.Compare(b.Name) }
	for _, want := range slices.SortedFunc(slices.Values(wanted), byName) {
		if err := r.compare(ctx, saved[want.Name.String()], want); err != nil {
			return err
		}
		delete(saved, want.Name.String())
	}
	withoutFile := slices.Sorted(maps.Keys(saved))
	if !prune {
		r.plan.Ignored = withoutFile
		return nil
	}
	for _, name := range withoutFile {
		if err := r.compare(ctx, saved[name], nil); err != nil {
			return err
		}
	}
	return nil
}

// compare adds one zone to the plan. row is zero for a new zone, and want is nil for a deleted one.
func (r *syncRun) compare(ctx context.Context, row model.ZoneRow, want *gitops.Zone) error {
	var (
		have    *gitops.Zone
		content model.ZoneContent
		cost    int64 // reserved for content
		err     error
	)
	if row.ID != "" {
		content, err = r.store.ReadZone(ctx, r.p.Workspace, row.ID)
		if errors.Is(err, model.ErrNotFound) {
			return &model.ZoneChangedError{Zone: row.Name.String()}
		}
		if err != nil {
			return err
		}
		row.Revision, cost = content.Revision, savedCost(content.Records)
		if err := memory.Grow(ctx, cost); err != nil {
			return err
		}
		if have, err = SavedZone(row, content); err != nil {
			return err
		}
	}
	if have != nil && want != nil {
		spared, err := r.zones.spared(ctx, row.ID, want.Records)
		if err != nil {
			return err
		}
		want.Spared = spared.Has
		// Files contain neither secrets nor ignored records.
		if err := want.KeepUnmanaged(have); err != nil {
			return err
		}
		content.Records = slices.DeleteFunc(content.Records, func(saved model.RecordRow) bool { return want.Ignores(saved.Record) })
	}
	if want != nil {
		completeNameServers(want, have, r.nameServers)
	}
	diff := gitops.Compare(have, want)
	if diff == nil {
		return memory.Grow(ctx, -cost) // nothing of the zone is retained
	}
	r.plan.Zones = append(r.plan.Zones, diff)
	change, err := r.zones.change(r.p, row, content.Records, want, diff, r.dryRun)
	if err == nil {
		err = r.zones.guard.diff(ctx, r.p, row, have, want, diff)
	}
	if invalid, ok := errors.AsType[*model.ProblemsError](err); ok {
		r.problems = append(r.problems, invalid.Problems...)
		return nil
	}
	r.changes[diff.Sign] = append(r.changes[diff.Sign], change)
	return err
}
