package publish

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

// UpdateQueue is the queue as dynamic updates use it. Its callers must check permissions.
type UpdateQueue struct{ changes *Changes }

// RolloutOpen reports whether a rollout is in progress.
func (u *UpdateQueue) RolloutOpen(ctx context.Context) (bool, error) {
	open, _, err := u.changes.queue.rollouts.InProgress(ctx)
	return open != nil, err
}

// Follow drives the queue until a change has left it or has to wait, or ctx is done. It returns the
// last known state of the change.
func (u *UpdateQueue) Follow(ctx context.Context, id string) *change.Change {
	u.FoldSoon()
	c := &change.Change{ID: id, Progress: change.Progress{State: change.Queued}}
	if now, err := u.changes.queue.follow(ctx, c); err == nil {
		return now
	}
	return c
}

// updateReplayTimeout leaves time to respond before clients give up.
const updateReplayTimeout = time.Second

// ErrReplayTimeout means that the nodes did not replay an update in time.
var ErrReplayTimeout = errors.New("the nodes did not replay the update in time")

// ReadSaved reads the configuration against which the updates of a workspace are checked.
func (u *UpdateQueue) ReadSaved(ctx context.Context, workspace string) (*build.Saved, error) {
	builder := u.changes.queue.builder
	done, err := builder.BuildSlotFor(ctx, model.Principal{Workspace: workspace})
	if err != nil {
		return nil, err
	}
	defer done()
	return builder.ReadSaved(ctx)
}

// Ahead is what precedes some updates of a zone.
type Ahead struct {
	// Saved comes from ReadSaved.
	Saved *build.Saved
	// Base is the zone Live with the records of earlier changes.
	Live, Base *zone.Zone
	// Applied holds the saved edits that waiting changes will publish.
	Applied []change.Edit
}

// Check returns the *change.Reason for which updates would be refused at their turn, because nodes serve
// them before that. all combines them.
func (u *UpdateQueue) Check(ctx context.Context, ahead Ahead, all *change.Change, updates []*change.Change) error {
	m := u.changes.queue.merger
	mg, err := m.mergeAfter(ctx, ahead, all)
	if problems, ok := errors.AsType[*model.ProblemsError](err); ok {
		return invalid(all, problems.Problems)
	}
	if err != nil {
		return err
	}
	all.Author = updates[0].Author
	planned := mg.planned()[all]
	if why := admit(&mg.draft, termsOf(all, changeRules, planned)); why != nil {
		return why.asReason(&mg.draft, all)
	}
	cluster, err := m.settings.Cluster(ctx)
	if err != nil {
		return err
	}
	required := cluster.Policy.RequiresReplay()
	if !required && !dnsupdate.ReachesOtherNames(ahead.Base, all.Content.Zones[0].Edits) {
		return nil
	}

	replaying, cancel := context.WithTimeout(ctx, updateReplayTimeout)
	defer cancel()
	mg.impact, err = m.pipeline.previews.Replay(replaying, all.Workspace, mg.Sides())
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
	earlier, err := change.Between(ahead.Live, ahead.Base)
	if err != nil {
		return err
	}
	effects := slices.DeleteFunc(rollout.EffectsOf(mg.impact.Effects, planned), func(e evidence.ImpactEffect) bool {
		return slices.ContainsFunc(earlier, func(edit change.Edit) bool { return edit.Name == e.Name })
	})
	for _, c := range updates {
		if why := admitEffects(new(rollout.Method), termsOf(c, nil, planned), mg.harmOf(c, effects)); why != nil {
			return why.asReason(&mg.draft, c)
		}
	}
	return nil
}

// mergeAfter builds the version that has c after the earlier changes of its zone.
func (m *merger) mergeAfter(ctx context.Context, ahead Ahead, c *change.Change) (*merged, error) {
	done, err := m.builder.BuildSlotFor(ctx, model.Principal{Workspace: c.Workspace})
	if err != nil {
		return nil, err
	}
	defer done()
	mg := &merged{zones: map[zone.ID]*mergedZone{}}
	mg.Saved = ahead.Saved
	mg.ForTenant = true
	z := m.zoneOf(ctx, mg, c.Zones[0])
	if z.Live == nil {
		return nil, model.ErrConflict
	}
	if err := z.skipAhead(ahead); err != nil {
		return nil, err
	}
	mg.zones[z.Ref.ID] = z
	if err := m.add(ctx, mg, c); err != nil {
		return nil, err
	}
	return mg, mg.build(ctx, m.builder.OutlineFrom)
}

// skipAhead applies the edits of records that are already accepted.
func (z *mergedZone) skipAhead(ahead Ahead) error {
	if err := z.ignoreDrafts(ahead.Applied); err != nil {
		return err
	}
	hasNoDraft := z.Saved != nil && slices.Equal(z.Saved.Records, z.Live.Records)
	if hasNoDraft && z.Live == ahead.Live { // there is nothing to reconcile
		z.Live = ahead.Base
		z.Saved = new(*z.Saved)
		z.Saved.Records = ahead.Base.Records
		return nil
	}
	edits, err := change.Between(ahead.Live, ahead.Base)
	if err != nil {
		return err
	}
	return z.RunAccepted(&change.ZoneContent{Ops: change.OpsFor(edits)})
}

// ignoreDrafts gives the saved record sets their live values if their drafts are among applied. Those
// are published before the updates have their turn, and so are not in their way.
func (z *mergedZone) ignoreDrafts(applied []change.Edit) (err error) {
	if z.Saved == nil {
		return nil
	}
	live, saved := change.ItemsOf(z.Live), change.ItemsOf(z.Saved)
	var resets []change.Edit
	seen := map[change.Item]bool{}
	for _, e := range applied {
		if !e.IsRecords() || seen[e.Item] {
			continue
		}
		// Only objects can fail.
		draft, _ := saved.Get(e.Item)
		published, _ := live.Get(e.Item)
		if draft.Equal(e.After) {
			seen[e.Item] = true
			resets = append(resets, change.Edit{Item: e.Item, After: published})
		}
	}
	z.Saved, err = saved.With(resets)
	return err
}

// harmOf returns the harmful effects that the author of c has not accepted.
func (mg *merged) harmOf(c *change.Change, effects []evidence.ImpactEffect) []evidence.ImpactEffect {
	return slices.DeleteFunc(rollout.Unaccepted(effects, c.Accept), func(e evidence.ImpactEffect) bool {
		return c.Author.Key != nil && dnsupdate.Accepts(mg.Old.Zone(c.Zones[0].ID), c.Author.Key.Grant, &e)
	})
}
