package publish

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

// Safe changes and those with blanket consent need separate versions. If each version has a trial, a
// mixed backlog drains slowly, so the queue first tries it without the blanket consent. That attempt
// can only publish such a change. Anything else leaves it queued, to be tried on its own terms.

// choice holds the changes to try in the next version.
type choice struct {
	backlog *change.Backlog
	batch   []*change.Change
	isFold  bool
	// wider, if set, is a larger batch from a copy of the backlog; see change.Backlog.Waiving.
	wider *choice
}

// prepareChoice prepares the wider batch if that publishes more, and otherwise the ordinary one. It
// sets *c to the choice that it has prepared.
func (q *Queue) prepareChoice(ctx context.Context, urgent <-chan struct{}, c *choice) (*attempt, error) {
	if c.wider == nil {
		return q.prepareUntil(ctx, urgent, c)
	}
	a, err := q.prepareUntil(ctx, urgent, c.wider)
	if a == nil && err == nil { // it gave way to an urgent change
		return nil, nil
	}
	// An error may come from a change outside the ordinary batch, and is reported at that one's turn.
	publishesMore := err == nil && a.merged != nil && len(a.merged.changes) > len(c.batch)
	// The first change must not starve behind those that can share.
	if publishesMore && a.merged.changes[0].ID == c.batch[0].ID {
		*c = *c.wider
		return a, nil
	}
	return q.prepareUntil(ctx, urgent, c)
}

// spareWaived leaves out the changes that would add a bake or a stricter trial to a version with
// waived changes. Those could undo a disruption that an author has accepted.
func (mg *merged) spareWaived(left verdicts) {
	if !mg.served || !slices.ContainsFunc(mg.changes, func(c *change.Change) bool { return c.Waived }) {
		return
	}
	for c, zones := range mg.planned() {
		for _, z := range zones {
			if mg.Sides().ScrutinyOf(z, mg.impact) != rollout.ReplayOnly && !mg.sharesZone(left, c) {
				left[c] = nil
			}
		}
	}
}
