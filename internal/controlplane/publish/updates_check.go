package publish

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

// Nodes serve an update before its change has its turn, so everything that could refuse it then must
// be checked before it is accepted.

// updateReplayTimeout leaves time to respond before clients give up.
const updateReplayTimeout = time.Second

// ErrReplayTimeout means that the nodes did not replay an update in time.
var ErrReplayTimeout = errors.New("the nodes did not replay the update in time")

// Check returns a *change.Reason if the updates could not be published once the live zone has the
// records of base. It returns ErrConflict if the outlook is outdated.
func (u *UpdateQueue) Check(ctx context.Context, o *Outlook, base *zone.Zone, updates []*change.Change) error {
	err := u.check(ctx, o, base, updates)
	if problems, ok := errors.AsType[*model.ProblemsError](err); ok {
		err = invalid(updates[0], problems.Problems)
	}
	if _, refused := errors.AsType[*change.Reason](err); !refused {
		return err
	}
	// What a concurrent publication has saved looks like a draft.
	if l, failure := u.changes.state.Refresh(ctx); failure == nil && l.Generation != o.Generation {
		return model.ErrConflict
	}
	return err
}

func (u *UpdateQueue) check(ctx context.Context, o *Outlook, base *zone.Zone, updates []*change.Change) error {
	m := u.changes.queue.merger
	ahead, err := change.Between(o.Live, base)
	if err != nil {
		return err
	}
	var ops []change.Op
	for _, c := range updates {
		ops = append(ops, dnsupdate.OpsOf(dnsupdate.EditsOf(c.Content.Zones[0].Ops))...)
	}
	// One change stands for all, and without a key, because each has been checked against its grant.
	all := u.New(o.Zone, change.Author{}, ops)
	mg, err := m.mergeAfter(ctx, ahead, all)
	if err != nil {
		return err
	}
	all.Author = updates[0].Author
	planned := mg.planned()[all]
	if why := admit(&mg.draft, termsOf(all, []rule{authorMayPublishZones, disruptionHasConsent}, planned)); why != nil {
		return why.asReason(&mg.draft, all)
	}
	cluster, err := m.settings.Cluster(ctx)
	if err != nil {
		return err
	}
	required := cluster.Policy.RequiresReplay()
	if !required && !dnsupdate.ReachesOtherNames(base, all.Content.Zones[0].Edits) {
		return nil
	}

	replaying, cancel := context.WithTimeout(ctx, updateReplayTimeout)
	defer cancel()
	mg.impact, err = m.pipeline.previews.Replay(replaying, o.Zone.Workspace, mg.Sides())
	if err != nil && replaying.Err() != nil {
		return ErrReplayTimeout
	}
	if err != nil {
		return err
	}
	if required && mg.impact.Nodes == 0 && len(mg.impact.Missing) > 0 {
		return ErrReplayTimeout
	}
	// Nodes compare with their snapshot, so they also report what the earlier changes do.
	effects := slices.DeleteFunc(rollout.EffectsOf(mg.impact.Effects, planned), func(e evidence.ImpactEffect) bool {
		return slices.ContainsFunc(ahead, func(earlier change.Edit) bool { return earlier.Name == e.Name })
	})
	for _, c := range updates {
		if harm := mg.harmOf(c, effects); len(harm) > 0 {
			why := &refusal{code: change.CodeConsent, zones: planned, effects: harm}
			return why.asReason(&mg.draft, c)
		}
	}
	return nil
}

// mergeAfter builds the version that has c after some earlier edits of its zone.
func (m *merger) mergeAfter(ctx context.Context, earlier []change.Edit, c *change.Change) (*merged, error) {
	done, err := m.builder.BuildSlotFor(ctx, model.Principal{Workspace: c.Workspace})
	if err != nil {
		return nil, err
	}
	defer done()
	mg := &merged{zones: map[zone.ID]*mergedZone{}}
	mg.Saved, err = m.builder.ReadSaved(ctx)
	if err != nil {
		return nil, err
	}
	mg.ForTenant = true
	z := m.zoneOf(ctx, mg, c.Zones[0])
	if z.Live == nil {
		return nil, model.ErrConflict
	}
	if err := z.RunAccepted(&change.ZoneContent{Ops: change.OpsFor(earlier)}); err != nil {
		return nil, err
	}
	mg.zones[z.Ref.ID] = z
	if err := m.add(ctx, mg, c); err != nil {
		return nil, err
	}
	return mg, m.build(ctx, mg)
}
