package publish

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

// UpdateQueue is the queue as dynamic updates use it. Its callers must check permissions.
type UpdateQueue struct{ changes *Changes }

// Outlook is what will become of a published zone.
type Outlook struct {
	Zone change.ZoneRef
	// Live is nil if the zone is not published.
	Live *zone.Zone
	// Epoch and Generation identify the activation of Live.
	Epoch, Generation uint64
	// Recovering means that nodes may serve a version that the database has lost.
	Recovering bool
	// Unfinished holds the changes that Live lacks, with their content.
	Unfinished []*change.Change
	// Newest is the ID of the zone's last change.
	Newest string
}

// Outlook reads the live zone and its unfinished changes.
func (u *UpdateQueue) Outlook(ctx context.Context, z change.ZoneRef) (*Outlook, error) {
	s := u.changes
	// In this order, a concurrent change is either part of the result or newer than Newest.
	newest, err := s.store.Newest(ctx, z.ID)
	if err != nil {
		return nil, err
	}
	l, err := s.state.Refresh(ctx)
	if err != nil {
		return nil, err
	}
	v, err := s.queue.versions.OpenLive(ctx, l.Row)
	if err == nil && v.Unreadable {
		err = v.Unverified
	}
	o := &Outlook{
		Zone: z, Live: model.ZoneIn(v.Snap, z.ID), Epoch: l.Epoch, Generation: l.Generation, Newest: newest.ID,
		Recovering: l.EpochNow != l.Epoch || s.state.HistoryLost(l.EpochNow),
	}
	if err != nil || o.Live == nil {
		return o, err
	}
	o.Unfinished, err = s.store.Since(ctx, z.ID, l.Version)
	return o, err
}

// RolloutOpen reports whether a rollout is in progress.
func (u *UpdateQueue) RolloutOpen(ctx context.Context) (bool, error) {
	open, _, err := u.changes.queue.rollouts.InProgress(ctx)
	return open != nil, err
}

// New returns the change of an update, without storing it.
func (u *UpdateQueue) New(z change.ZoneRef, by change.Author, ops []change.Op) *change.Change {
	c := newChange(u.changes.clock, model.Principal{}, change.KindOps, "dynamic update", nil)
	c.Author, c.Scope, c.Safe = by, z.Name.String(), true
	c.AddZone(z, change.ZoneContent{Ops: ops})
	return c
}

// Follow drives the queue until a change has left it or has to wait, or ctx is done. It returns the
// last known state of the change.
func (u *UpdateQueue) Follow(ctx context.Context, id string) *change.Change {
	c := &change.Change{ID: id, Progress: change.Progress{State: change.Queued}}
	if now, err := u.changes.queue.follow(ctx, c); err == nil {
		return now
	}
	return c
}

// Await waits until a change has ended or ctx is done, and returns its last known state.
func (u *UpdateQueue) Await(ctx context.Context, c *change.Change) *change.Change {
	s := u.changes
	for !c.State.Final() && ctx.Err() == nil {
		published := s.state.Loaded()
		if now, err := s.store.Get(ctx, c.ID); err == nil {
			if c = now; c.State.Final() {
				break
			}
		}
		select {
		case <-s.state.Changed(published):
		case <-time.After(servedPoll):
		case <-ctx.Done():
		}
	}
	return c
}

// refusalInterval is how long the stored refusal of an update also stands for its repetitions.
const refusalInterval = time.Hour

// Refuse stores an update that was never queued as a failed change, so that the zone's owner can find why.
func (u *UpdateQueue) Refuse(ctx context.Context, z change.ZoneRef, by change.Author, why *change.Reason) error {
	c := u.New(z, by, nil)
	refuse(c, why)
	last, err := u.changes.store.Newest(ctx, z.ID)
	if err != nil {
		return err
	}
	if last.State == change.Failed && last.Author.TokenID == by.TokenID && last.Reason.Message == why.Message && c.CreatedAt.Sub(last.CreatedAt) < refusalInterval {
		return nil
	}
	return u.changes.store.Add(ctx, c)
}

// runUpdate is RunOps for a dynamic update. Another change may have made it a forbidden one.
func (z *mergedZone) runUpdate(content *change.ZoneContent, c *change.Change) error {
	before := z.Live
	if before == nil {
		return change.Because(change.CodeConflict, "zone %s is not published", z.Ref.Name)
	}
	run := z.RunOps
	if c.Logged {
		run = z.RunAccepted
	}
	if err := run(content); err != nil {
		return err
	}
	return dnsupdate.MayApply(before, c.Author.Key.Grant, content.Edits)
}

// harmOf returns the harmful effects that the author of c has not accepted.
func (mg *merged) harmOf(c *change.Change, effects []evidence.ImpactEffect) []evidence.ImpactEffect {
	if c.Logged { // it was checked before it was accepted
		return nil
	}
	return slices.DeleteFunc(rollout.Unaccepted(effects, c.Accept), func(e evidence.ImpactEffect) bool {
		byKey := c.Author.Key != nil && dnsupdate.Accepts(mg.Old.Zone(c.Zones[0].ID), c.Author.Key.Grant, &e)
		return byKey || (c.Reopens && e.Kind == evidence.KindExposure)
	})
}

// explainUpdate adds to the reason of an unfinished update whether nodes wait for it. why may be nil.
func explainUpdate(c *change.Change, why *change.Reason) *change.Reason {
	const delayed = "nodes serve this update only once it is published, because "
	switch {
	case c.State.Final():
	case c.Logged && why != nil:
		return change.Because(why.Code, "%s; nodes serve an update without waiting for that", why.Message)
	case c.Delay != "" && why != nil:
		return change.Because(why.Code, "%s; %s", why.Message, delayed+c.Delay)
	case c.Delay != "":
		return change.Because(change.CodeUpdateDelayed, "%s", delayed+c.Delay)
	}
	return why
}
