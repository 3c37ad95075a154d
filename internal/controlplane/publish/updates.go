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
	// Live is nil if the zone is not published. Next also has the zone's unfinished changes.
	Live, Next *zone.Zone
	// Epoch and Generation identify the activation of Live.
	Epoch, Generation uint64

	newest string
}

// Outlook reads the live zone and its unfinished changes.
func (u *UpdateQueue) Outlook(ctx context.Context, z change.ZoneRef) (*Outlook, error) {
	s := u.changes
	// In this order, a concurrent change is either part of the result or makes Append fail.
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
	o := &Outlook{Zone: z, Live: model.ZoneIn(v.Snap, z.ID), Epoch: l.Epoch, Generation: l.Generation, newest: newest.ID}
	if err != nil || o.Live == nil {
		return o, err
	}
	unfinished, err := s.store.Since(ctx, z.ID, l.Version)
	if err == nil {
		o.Next, err = change.Project(o.Live, unfinished)
	}
	return o, err
}

func (u *UpdateQueue) newChange(z change.ZoneRef, by change.Author, ops []change.Op) *change.Change {
	c := newChange(u.changes.clock, model.Principal{}, change.KindOps, "dynamic update", nil)
	c.Author, c.Scope, c.Safe = by, z.Name.String(), true
	c.AddZone(z, change.ZoneContent{Ops: ops})
	return c
}

// Append queues operations on the safe path. It returns ErrConflict if the zone has had another change
// since the outlook.
func (u *UpdateQueue) Append(ctx context.Context, o *Outlook, by change.Author, ops []change.Op) (*change.Change, error) {
	c := u.newChange(o.Zone, by, ops)
	return c, u.changes.store.Append(ctx, c, o.newest)
}

// Follow drives the queue until an appended change has left it or has to wait, or ctx is done. It
// returns the last known state of the change.
func (u *UpdateQueue) Follow(ctx context.Context, c *change.Change) *change.Change {
	now, err := u.changes.queue.follow(ctx, c)
	if err != nil {
		return c
	}
	if now.State == change.Queued {
		return u.changes.refuseEarly(ctx, now, c.Content)
	}
	return now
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
	c := u.newChange(z, by, nil)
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
func (z *mergedZone) runUpdate(content *change.ZoneContent, key *change.Key) error {
	before := z.Live
	if before == nil {
		return change.Because(change.CodeConflict, "zone %s is not published", z.Ref.Name)
	}
	if err := z.RunOps(content); err != nil {
		return err
	}
	return dnsupdate.MayApply(before, key.Grant, content.Edits)
}

// harmOf returns the harmful effects that the author of c has not accepted.
func (mg *merged) harmOf(c *change.Change, effects []evidence.ImpactEffect) []evidence.ImpactEffect {
	return slices.DeleteFunc(rollout.Unaccepted(effects, c.Accept), func(e evidence.ImpactEffect) bool {
		byKey := c.Author.Key != nil && dnsupdate.Accepts(mg.Old.Zone(c.Zones[0].ID), c.Author.Key.Grant, &e)
		return byKey || (c.Reopens && e.Kind == evidence.KindExposure)
	})
}
