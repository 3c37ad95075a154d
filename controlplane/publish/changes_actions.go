package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// mayCancel reports whether p, who may see c, has the right that Changes.Cancel describes.
func mayCancel(p model.Principal, c *change.Change) bool {
	own := c.Author.UserID == p.UserID && (p.Scope == nil || c.Author.TokenID == p.TokenID)
	asAdmin := p.Scope == nil && model.Require(p, model.RoleAdmin) == nil
	forPlatform := c.Author.Operator || c.IsUrgentRollback()
	return p.Operator || (!forPlatform && (own || asAdmin))
}

// CanCancel reports whether to offer p to cancel the change.
func (v ChangeView) CanCancel(p model.Principal) bool {
	return v.State == change.Queued && model.ScopeAllows(p.Scope, model.TokenPublishRecords) && mayCancel(p, v.Change)
}

// CanRevert reports whether to offer p to revert the change, whose content must be loaded. A later
// edit of the same item can still prevent it.
func (v ChangeView) CanRevert(p model.Principal) bool {
	return v.State == change.Published && !v.Undone && MayRevert(p, v.Change) == nil
}

// MayRevert checks that p may undo all that c does. The content of c must be loaded.
func MayRevert(p model.Principal, c *change.Change) error {
	if model.RequireOperator(p) == nil {
		return nil
	}
	if err := cmp.Or(model.Require(p, model.RoleEditor), MayChange(p)); err != nil {
		return err
	}
	// A rollback need not record its edits, so the limits of a token cannot be checked against them.
	mayRetryBake := c.IsUrgentRollback() && !c.Author.Operator && !model.LimitsRecords(p)
	if c.Kind == change.KindRollback && !mayRetryBake {
		return change.Because(change.CodeState, "change %s is a rollback, which only an operator can undo", c.ID)
	}
	for i, content := range c.Content.Zones {
		if (content.Add || content.Remove) && model.LimitsRecords(p) {
			return fmt.Errorf("adding or removing zone %s is %w", c.Zones[i].Name, model.ErrOutOfScope)
		}
		for _, e := range content.Edits {
			if err := mayChangeItem(p, e.Item); err != nil {
				return err
			}
		}
	}
	return nil
}

// MayWithdraw checks that p, who may see c, may take it out of the queue or out of its rollout.
func MayWithdraw(p model.Principal, c *change.Change) error {
	if !mayCancel(p, c) {
		return fmt.Errorf("%w: only its author, an admin or an operator can cancel this change", model.ErrForbidden)
	}
	return nil
}

// EndRollout ends the rollout of a change, if it is open, and returns its other changes to the queue.
// It then settles the changes of failed rollouts. Its permissions are those of Cancel.
func (s *Changes) EndRollout(ctx context.Context, p model.Principal, id string) error {
	c, err := s.find(ctx, p, id)
	if err != nil {
		return err
	}
	if err := MayWithdraw(p, c); err != nil {
		return err
	}
	q, caller := s.queue, p
	open, _, err := q.rollouts.InProgress(ctx)
	if err != nil {
		return err
	}
	if open != nil && open.ID == c.Rollout {
		if err := q.spareExcept(ctx, open, func(other *change.Change) bool { return other.ID == c.ID }); err != nil {
			return err
		}
		reason := fmt.Sprintf("%s undid change %s", model.Actor(p), c.ID)
		// Only an operator's decision keeps others from repeating the edits.
		if model.IsTenant(p) {
			p = model.Principal{}
		}
		if err := q.rollouts.Undo(ctx, p, open, reason); err != nil {
			return err
		}
	}
	if err := q.settleNow(ctx); err != nil || !c.Logged {
		return err
	}
	// A logged update outlasts its rollout. If that was confirmed first, the caller finds it published.
	_, err = s.Cancel(ctx, caller, id)
	if why, refused := errors.AsType[*change.Reason](err); refused && why.Code == change.CodeState {
		return nil
	}
	return err
}
