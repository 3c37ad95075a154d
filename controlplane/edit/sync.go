package edit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/memory"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// Syncer makes a workspace's zones match a set of files, in one transaction.
type Syncer struct {
	store Store
	zones *Zones
	sites *Sites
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
	for attempt := 1; ; attempt++ {
		run, err := y.begin(ctx, p, o)
		if err != nil {
			return nil, err
		}
		if err := run.compareAll(ctx, wanted, run.compareSaved); err != nil {
			return nil, err
		}
		if refused := run.refusedOrigins(); refused != nil {
			return nil, &model.ProblemsError{Problems: refused}
		}
		plan := &run.plan
		if o.DryRun || (len(plan.Zones) == 0 && !plan.MovesBase) {
			return plan, nil
		}
		if why := change.SyncRefusal(plan.Effects, o.Accept); why != nil {
			return nil, why
		}
		// Deletions come last, because owning a parent zone is what permits creating its child.
		err = y.save(ctx, p, slices.Concat(run.changes[gitops.Add], run.changes[gitops.Change], run.changes[gitops.Remove]), run.synced)
		if err == nil {
			return plan, nil
		}
		if _, edited := errors.AsType[*model.ZoneChangedError](err); !edited || attempt == editAttempts {
			return nil, err
		}
		// A fold may have written other records. The next attempt fails unless it has the same edits.
		o.Expected = plan.Fingerprints()
		if err := memory.Grow(ctx, -run.reserved); err != nil {
			return nil, err
		}
	}
}

func (y *Syncer) save(ctx context.Context, p model.Principal, changes []model.ZoneChange, synced map[zone.ID][]model.ObjectRow) error {
	for id, objects := range synced {
		changes = append(changes, model.ZoneChange{Zone: model.ZoneRow{ID: id}, Synced: objects})
	}
	err := y.store.ChangeZones(ctx, p.Workspace, changes)
	if _, ok := errors.AsType[*model.ZoneClashError](err); ok {
		return model.ClashToProblem(err)
	}
	if err != nil {
		return fmt.Errorf("saving the sync: %w", err)
	}
	return nil
}

// syncRun accumulates the result of one sync's comparison.
type syncRun struct {
	*Syncer
	p           model.Principal
	options     gitops.Options
	nameServers []string
	rows        map[string]model.ZoneRow // the zones that have yet to be compared, by name
	// nodesLackHTTPS reads the nodes' reports once, and only for a new site.
	nodesLackHTTPS func() (bool, error)

	plan     gitops.Plan
	changes  map[string][]model.ZoneChange // by sign
	synced   map[zone.ID][]model.ObjectRow // the new values of the sync bases
	problems []model.Problem
	reserved int64 // bytes of memory for the saved zones that change
}

// begin authorises a sync, and lists the zones that it covers.
func (y *Syncer) begin(ctx context.Context, p model.Principal, o gitops.Options) (*syncRun, error) {
	if err := y.Authorize(p, o.DryRun); err != nil {
		return nil, err
	}
	nameServers, err := y.zones.nameServers.Get(ctx)
	if err != nil {
		return nil, err
	}
	r := &syncRun{Syncer: y, p: p, options: o, nameServers: nameServers, rows: map[string]model.ZoneRow{}, changes: map[string][]model.ZoneChange{}}
	r.synced = map[zone.ID][]model.ObjectRow{}
	r.nodesLackHTTPS = sync.OnceValues(func() (bool, error) { return y.sites.NodesLackHTTPS(ctx, p.Workspace) })
	for page := (model.Page{Limit: model.MaxPage}); ; {
		l, err := y.zones.ListZones(ctx, p, page)
		if err != nil {
			return nil, err
		}
		for _, z := range l.Items {
			r.rows[z.Name.String()] = z
		}
		if page.After = l.Next; l.Next == "" {
			return r, nil
		}
	}
}

// compareAll calls compare for each file and each zone to prune, and checks the resulting plan.
func (r *syncRun) compareAll(ctx context.Context, wanted []*gitops.Zone, compare func(context.Context, model.ZoneRow, *gitops.Zone) error) error {
	byName := func(a, b *gitops.Zone) int { return a.Name.Compare(b.Name) }
	for _, want := range slices.SortedFunc(slices.Values(wanted), byName) {
		if err := compare(ctx, r.rows[want.Name.String()], want); err != nil {
			return err
		}
		delete(r.rows, want.Name.String())
	}
	for _, name := range slices.Sorted(maps.Keys(r.rows)) {
		if !r.options.Prune || r.options.KeepZones {
			r.plan.Ignored = append(r.plan.Ignored, name)
		} else if err := compare(ctx, r.rows[name], nil); err != nil {
			return err
		}
	}
	if name, changed := r.plan.ChangedSince(r.options.Expected); changed {
		return &model.ZoneChangedError{Zone: name}
	}
	if len(r.problems) > 0 {
		return &model.ProblemsError{Problems: r.problems}
	}
	return nil
}

// compareSaved adds one zone to the plan. row is zero for a new zone, and want is nil for a deleted one.
func (r *syncRun) compareSaved(ctx context.Context, row model.ZoneRow, want *gitops.Zone) error {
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
	base, err := r.baseOf(ctx, row, have, want)
	if err != nil {
		return err
	}
	if err := r.completeFile(ctx, base, row, have, want); err != nil {
		return err
	}
	if want != nil {
		content.Records = slices.DeleteFunc(content.Records, func(saved model.RecordRow) bool { return want.Ignores(saved.Record) })
	}
	diff := gitops.Compare(have, want)
	if err := r.compareBase(base, row, nil, have, want, diff); err != nil {
		return err
	}
	if diff == nil {
		return memory.Grow(ctx, -cost) // nothing of the zone is retained
	}
	r.reserved += cost
	rows, err := r.add(ctx, row, content.Records, have, want, diff)
	rows.Indirect = true
	r.changes[diff.Sign] = append(r.changes[diff.Sign], rows)
	return err
}

// completeFile adds to a file what files do not contain, and removes the ignored records from its zone.
// Either may be nil. It also warns of the dynamic updates that the sync would overwrite.
func (r *syncRun) completeFile(ctx context.Context, base change.SyncBase, row model.ZoneRow, have, want *gitops.Zone) error {
	if want == nil {
		warnings, err := r.zones.Overwritten(ctx, r.p.Workspace, row, nil)
		r.plan.Warnings = append(r.plan.Warnings, warnings...)
		return err
	}
	r.plan.Warnings = append(r.plan.Warnings, uploadWarnings(base, have, want)...)
	if err := want.CompleteHTTPSOnly(have, r.nodesLackHTTPS); err != nil {
		return err
	}
	want.UseWildcards(have)
	want.KeepCertificates(have)
	if have != nil {
		spared, named, err := r.zones.updatedSets(ctx, row.ID, want.Records)
		if err != nil {
			return err
		}
		warnings, err := r.zones.overwritten(ctx, r.p.Workspace, row, named, want.Records, fixFile)
		if err != nil {
			return err
		}
		r.plan.Warnings = append(r.plan.Warnings, warnings...)
		want.Spared = spared.Has
		if err := want.KeepUnmanaged(have); err != nil {
			return err
		}
		if err := r.ignoreHiddenValues(have, want); err != nil {
			return err
		}
		if err := want.KeepCurrent(have, base.SetBySync); err != nil {
			return err
		}
		r.plan.Warnings = append(r.plan.Warnings, pauseWarnings(want)...)
	}
	completeNameServers(want, have, r.nameServers)
	return nil
}

// ignoreHiddenValues stops a caller who may not read credentials from testing guesses with dry runs.
// Such a caller cannot save a site.
func (r *syncRun) ignoreHiddenValues(have, want *gitops.Zone) (err error) {
	if model.ReadsKeys(r.p) {
		return nil
	}
	for key, body := range want.Objects {
		if key.Kind.ID != kinds.LoadBalancer.ID || have.Objects[key] == nil {
			continue
		}
		want.Objects[key], err = kinds.KeepCredentials(body, have.Objects[key])
		if err != nil {
			return err
		}
	}
	return nil
}

// add adds a difference to the plan, and returns its rows. It collects the problems of all zones.
func (r *syncRun) add(ctx context.Context, row model.ZoneRow, records []model.RecordRow, have, want *gitops.Zone, diff *gitops.Diff) (model.ZoneChange, error) {
	r.plan.Zones = append(r.plan.Zones, diff)
	if effect, needed := diff.RemovalEffect(r.options); needed {
		r.plan.Effects = append(r.plan.Effects, effect)
	}
	rows, err := r.zones.change(r.p, row, records, want, diff, r.options.DryRun)
	if err == nil {
		err = r.zones.guard.diff(ctx, r.p, row, have, want, diff)
	}
	if err == nil && want != nil {
		held := cmp.Or(have, new(gitops.Zone)).Records
		err = checkAdded(want.Name, held, want.Records, nil)
	}
	if invalid, ok := errors.AsType[*model.ProblemsError](err); ok {
		r.problems = append(r.problems, invalid.Problems...)
		return rows, nil
	}
	return rows, err
}
