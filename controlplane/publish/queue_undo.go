package publish

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// An urgent undo goes ahead of the queue, and ends the open rollout. This file keeps that from harming
// the changes of others.

// maxInterruptions is how often in a row a rollout gives way before the undos of tenants wait for it.
const maxInterruptions = 3

// askOperator ends the reason for which a tenant's undo waits.
func askOperator(c *change.Change) string {
	return "; " + remedy.UndoNow.Run("gdn undo "+shortid.Of(c.Reverts))
}

// undoDelays returns why urgent undos must wait, by their ID. open may be nil.
func (q *Queue) undoDelays(ctx context.Context, b *change.Backlog, open *barrier.Rollout, isRollback bool) (map[string]*change.Reason, error) {
	undos := slices.DeleteFunc(slices.Clone(b.Changes), func(c *change.Change) bool { return !c.IsUrgentUndo() })
	if len(undos) == 0 {
		return nil, nil
	}
	mustFinish, err := q.mustFinish(ctx, b, open)
	if err != nil {
		return nil, err
	}
	delays := map[string]*change.Reason{}
	for _, c := range undos {
		var text string
		switch {
		case isRollback: // ending it would leave a faulty version live
			text = "it waits for a rollback; " + remedy.EndRollback.Run("gdn rollback --emergency")
		case c.Author.Operator:
			continue
		case mustFinish:
			text = "it waits for a rollout that only an operator may interrupt" + askOperator(c)
		case followsOperator(b, c):
			text = "it waits for an operator's change of the zone" + askOperator(c)
		default:
			continue
		}
		delays[c.ID] = change.Because(change.CodeRolloutOpen, "%s", text)
	}
	return delays, nil
}

// mustFinish reports whether there is an open rollout that would not be retried, or that has
// given way too often.
func (q *Queue) mustFinish(ctx context.Context, b *change.Backlog, open *barrier.Rollout) (bool, error) {
	if open == nil {
		return false, nil
	}
	i := slices.IndexFunc(b.Changes, func(c *change.Change) bool { return c.Rollout == open.ID })
	if i < 0 { // an apply of all zones has no change to retry
		return true, nil
	}
	oldest := b.Changes[i]
	if oldest.IfContentHash != "" { // any other publication fails it
		return true, nil
	}
	recent, err := q.cohort.Rollouts(ctx, maxInterruptions, open.Generation)
	interruptions := 0
	for _, ro := range recent {
		gaveWay := rollout.Outcome{Rollout: ro}.EndedBySystem()
		if gaveWay && !ro.DecidedAt.Before(oldest.CreatedAt) {
			interruptions++
		}
	}
	return interruptions == maxInterruptions, err
}

// followsOperator reports whether an operator is publishing one of the zones of c. Overtaking that change
// could end it, with all the zones that it has of other workspaces.
func followsOperator(b *change.Backlog, c *change.Change) bool {
	return slices.ContainsFunc(b.Changes, func(other *change.Change) bool {
		outranksTenants := other.Author.Operator && other.Priority() >= change.PriorityOperator
		return outranksTenants && slices.ContainsFunc(c.Zones, func(z change.ZoneRef) bool { return other.Touches(z.ID) })
	})
}

// interruptForUndo ends the open rollout, and returns all its changes to the queue. It acts as the system,
// because an operator's revert would count against their edits.
func (q *Queue) interruptForUndo(ctx context.Context, open *barrier.Rollout, by *change.Change) error {
	if err := q.spareExcept(ctx, open, func(*change.Change) bool { return false }); err != nil {
		return err
	}
	reason := fmt.Sprintf("interrupted so that %s could undo change %s", by.Author, by.Reverts)
	_, err := q.rollouts.Supersede(ctx, model.Principal{}, open, reason)
	return err
}

// finishDuplicates completes the waiting undos whose work an urgent one has just done, so that their
// authors stop waiting.
func (q *Queue) finishDuplicates(ctx context.Context, b *change.Backlog, done *change.Change) {
	if !done.IsUrgentUndo() {
		return
	}
	var duplicates []*change.Change
	for _, c := range b.Changes {
		if c.State != change.Queued || c.Reverts != done.Reverts {
			continue
		}
		c.Content = new(change.Content) // it saves nothing
		c.Progress = change.Progress{
			State: change.Published, UpdatedAt: q.clock.DatabaseNow(), Rollout: c.Rollout,
			Version: done.Version, Epoch: done.Epoch, Generation: done.Generation,
			Retry: change.Retry{Reason: change.Because(change.CodeNoChanges, "another request has completed this undo")},
		}
		duplicates = append(duplicates, c)
	}
	_ = q.update(ctx, duplicates) // otherwise they find nothing to do at their turn
}
