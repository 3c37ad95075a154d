package undo

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/approval"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
)

// send sends the revert c. If admission would ask for a second person, it first looks for their agreement,
// and otherwise requests it.
func (s *Undo) send(ctx context.Context, p model.Principal, c *change.Change, o publish.ChangeOptions) (res publish.ChangeResult, err error) {
	if !model.ReviewRequired(p) || o.DryRun || s.isRetry(ctx, p, o) {
		return s.changes.Send(ctx, p, c, o)
	}
	why, err := s.whyReviewed(ctx, c)
	if err != nil {
		return res, err
	}
	if why == "" {
		return s.changes.Send(ctx, p, c, o)
	}
	action := approval.Action{
		Workspace: c.Workspace, Kind: approval.KindUndo, Subject: c.Reverts, Zone: c.Zones[0].ID, ZoneName: c.Zones[0].Name.String(),
		Summary: fmt.Sprintf("undo change %s of %s (%s)", shortid.Of(c.Reverts), c.Scope, why),
	}
	err = s.gate.Run(ctx, p, action, func(other string) (err error) {
		c.AgreedWith = other
		res, err = s.changes.Send(ctx, p, c, o)
		return err
	})
	return res, err
}

// whyReviewed predicts why admission would ask for a second person, or returns "".
func (s *Undo) whyReviewed(ctx context.Context, c *change.Change) (string, error) {
	_, row, err := s.state.ReadLive(ctx)
	if err != nil {
		return "", err
	}
	current, err := s.versions.OpenLive(ctx, row)
	if err != nil {
		return "", err
	}
	for i, ref := range c.Zones {
		live := model.ZoneIn(current.Snap, ref.ID)
		next := live
		if content := c.Content.Zones[i]; live != nil && !content.Remove {
			if next, err = change.AfterRevert(live, content.Edits); err != nil {
				return "", err
			}
		}
		if why := publish.WhyUndoNeedsReview(c.Author, c.Urgent, live, next); why != "" {
			return why, nil
		}
	}
	return "", nil
}
