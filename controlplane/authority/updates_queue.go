package authority

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// ChangeStore is what dynamic updates need of the stored queue.
type ChangeStore interface {
	Add(ctx context.Context, c *change.Change) error
	Get(ctx context.Context, id string) (*change.Change, error)
	// Newest returns the last change of only this zone, or a zero Change.
	Newest(ctx context.Context, id zone.ID) (*change.Change, error)
	// Since returns the changes of a zone that are unfinished or published after a version, with their
	// content, oldest first.
	Since(ctx context.Context, id zone.ID, version uint64) ([]*change.Change, error)
}

// outlook is what will become of a published zone.
type outlook struct {
	Zone change.ZoneRef
	// Live is nil if the zone is not published.
	Live *zone.Zone
	// Epoch and Generation identify the activation of Live.
	Epoch, Generation uint64
	Version           uint64
	// Recovering means that nodes may serve a version that the database has lost.
	Recovering bool
	// Unfinished holds the changes that Live lacks, with their content. It may be empty if the zone's
	// log has them all.
	Unfinished []*change.Change
	// lacking holds the IDs of the changes that Live lacks, if the store can list them.
	lacking map[string]bool
	// Newest is the ID of the zone's last change.
	Newest string
}

// appliedEdits returns the zone's saved edits that unfinished changes will publish.
func (o *outlook) appliedEdits() (edits []change.Edit) {
	for _, c := range o.Unfinished {
		if c.Kind != change.KindApply && c.Kind != change.KindAutomatic {
			continue
		}
		for i, content := range c.Content.Zones {
			if c.Zones[i].ID == o.Zone.ID {
				edits = append(edits, content.Edits...)
			}
		}
	}
	return edits
}

// appliesAny reports whether an unfinished change publishes a saved edit of an item that ops name.
func (o *outlook) appliesAny(ops []change.Op) bool {
	return slices.ContainsFunc(o.appliedEdits(), func(e change.Edit) bool {
		return slices.ContainsFunc(ops, func(op change.Op) bool { return op.Item == e.Item })
	})
}

// outlookOf reads the live zone and its unfinished changes.
func (s *Updates) outlookOf(ctx context.Context, z change.ZoneRef, log zonedns.Entries) (*outlook, error) {
	// In this order, a concurrent change is either part of the result or newer than Newest.
	newest, err := s.changes.Newest(ctx, z.ID)
	if err != nil {
		return nil, err
	}
	l, err := s.states.state.Refresh(ctx)
	if err != nil {
		return nil, err
	}
	p, err := s.states.open(ctx, l)
	o := &outlook{
		Zone: z, Live: model.ZoneIn(p.snap, z.ID), Epoch: l.Epoch, Generation: l.Generation, Version: l.Version, Newest: newest.ID,
		Recovering: l.EpochNow != l.Epoch || s.states.state.HistoryLost(l.EpochNow),
	}
	if err != nil || o.Live == nil {
		return o, err
	}
	if complete, err := s.logHasAllChanges(ctx, o, log); complete || err != nil {
		return o, err
	}
	o.Unfinished, err = s.changes.Since(ctx, z.ID, l.Version)
	return o, err
}

// logHasAllChanges reports whether each change that the live zone lacks has an entry in its log. It
// sets o.lacking.
func (s *Updates) logHasAllChanges(ctx context.Context, o *outlook, log zonedns.Entries) (bool, error) {
	ids, err := s.states.updates.IDsSince(ctx, o.Zone.ID, o.Version)
	if err != nil {
		return false, err
	}
	o.lacking = make(map[string]bool, len(ids))
	for _, id := range ids {
		o.lacking[id] = true
	}
	logged := map[string]bool{}
	for _, e := range log.Beyond(o.Epoch, o.Generation) {
		logged[e.Change()] = true
	}
	return !slices.ContainsFunc(ids, func(id string) bool { return !logged[id] }), nil
}

// changePoll is how often awaitEnd reads a change.
const changePoll = 200 * time.Millisecond

// awaitEnd waits until a change has ended or ctx is done, and returns its last known state.
func (s *Updates) awaitEnd(ctx context.Context, c *change.Change) *change.Change {
	for !c.State.Final() && ctx.Err() == nil {
		published := s.states.state.Loaded()
		if now, err := s.changes.Get(ctx, c.ID); err == nil {
			if c = now; c.State.Final() {
				break
			}
		}
		select {
		case <-s.states.state.Changed(published):
		case <-time.After(changePoll):
		case <-ctx.Done():
		}
	}
	return c
}

// refusalInterval is how long the stored refusal of an update also stands for its repetitions.
const refusalInterval = time.Hour

// storeRefusal stores an update that was never queued as a failed change, so that the zone's owner can find why.
func (s *Updates) storeRefusal(ctx context.Context, z change.ZoneRef, by change.Author, ops []change.Op, why *change.Reason) error {
	c := s.newChange(z, by, ops)
	c.State, c.Reason = change.Failed, why
	last, err := s.changes.Newest(ctx, z.ID)
	if err != nil {
		return err
	}
	if last.State == change.Failed && last.Author.TokenID == by.TokenID && last.Reason.Message == why.Message && c.CreatedAt.Sub(last.CreatedAt) < refusalInterval {
		return nil
	}
	return s.changes.Add(ctx, c)
}

// newChange returns the change of an update, without storing it.
func (s *Updates) newChange(z change.ZoneRef, by change.Author, ops []change.Op) *change.Change {
	c := change.New(s.states.clock.DatabaseNow(), model.Principal{}, change.KindOps, "dynamic update")
	c.Author, c.Scope, c.Safe = by, z.Name.String(), true
	c.AddZone(z, change.ZoneContent{Ops: ops})
	return c
}

// checkOn returns a refusal if the updates could not be published once the live zone has the records
// of base. It returns ErrConflict if the outlook is outdated.
func (s *Updates) checkOn(ctx context.Context, o *outlook, saved *build.Saved, base *zone.Zone, updates []*change.Change) error {
	var ops []change.Op
	for _, c := range updates {
		ops = append(ops, dnsupdate.OpsOf(dnsupdate.EditsOf(c.Content.Zones[0].Ops))...)
	}
	ahead := publish.Ahead{Saved: saved, Live: o.Live, Base: base, Applied: o.appliedEdits()}
	// The combined change has no key, because each update has been checked against its own grant.
	err := s.queue.Check(ctx, ahead, s.newChange(o.Zone, change.Author{}, ops), updates)
	if refusalOf(err) == nil {
		return err
	}
	// What a concurrent publication has saved looks like a draft.
	if l, failure := s.states.state.Refresh(ctx); failure == nil && l.Generation != o.Generation {
		return model.ErrConflict
	}
	return err
}
