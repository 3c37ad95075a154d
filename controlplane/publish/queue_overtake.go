package publish

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// Operators' requests and urgent undos do not wait for older changes. One of those that writes the same
// items would undo the repair at its turn, so the publication that overtakes it also ends it.

// CodeOvertakes is the code of a plan's warning about a waiting change that it ends.
const CodeOvertakes = "ends_change"

// maxOvertakenListed limits the overtaken changes that a plan names.
const maxOvertakenListed = 100

// overtake makes d end the unfinished changes that would overwrite it, and lists them in its plan.
func (q *Queue) overtake(ctx context.Context, d *draft) error {
	b, err := q.store.Backlog(ctx)
	if err != nil {
		return err
	}
	if err := q.findOvertaken(ctx, d, b.Changes); err != nil {
		return err
	}
	if len(d.overtaken) > 0 {
		d.commitTo = q.store.Committer(d.overtaken)
	}
	return nil
}

// overtakeFor lists in the plan of a dry run the overtaken changes whose authors and zones p may see.
// overtake makes d end the unfinished changes that would overwrite it, and lists them in its plan.
func (q *Queue) overtakeFor(ctx context.Context, p model.Principal, d *draft) error {
	b, err := q.store.Backlog(ctx)
	if err != nil {
		return err
	}
	if !p.Operator {
		b.Changes = slices.DeleteFunc(b.Changes, func(c *change.Change) bool { return !c.VisibleTo(p) || c.Confidential() })
	}
	return q.findOvertaken(ctx, d, b.Changes)
}

// findOvertaken sets d.overtaken to the failed form of those older changes that would overwrite d.
func (q *Queue) findOvertaken(ctx context.Context, d *draft, older []*change.Change) error {
	if len(older) == 0 {
		return nil
	}
	changed := build.ChangedIDs(d.Old, d.Snap)
	undoes := d.rollback || slices.ContainsFunc(d.changes, func(c *change.Change) bool { return c.IsUndo() })
	var suspects []*change.Change
	for _, c := range older {
		// A rollback checks at its turn that its zones are unchanged, and an update outlasts any undo.
		exempt := c.Kind == change.KindRollback || (undoes && c.Author.Key != nil)
		if !exempt && slices.ContainsFunc(c.Zones, func(z change.ZoneRef) bool { return changed[z.ID] }) {
			suspects = append(suspects, new(*c))
		}
	}
	if suspects == nil {
		return nil
	}
	if err := q.store.LoadContent(ctx, suspects); err != nil {
		return err
	}
	for _, c := range suspects {
		why, err := c.Overwrites(d.Old, d.Snap)
		if err != nil {
			return err
		}
		if why != nil {
			c.UpdatedAt = q.clock.DatabaseNow()
			refuse(c, why)
			if c.Logged {
				c.NoteSuperseded(d.Old, d.Snap)
			}
			d.overtaken = append(d.overtaken, c)
		}
	}
	d.listOvertaken()
	return nil
}

func (d *draft) listOvertaken() {
	for i, c := range d.overtaken {
		w := snapshot.Problem{
			Zone: c.Zones[0].Name, ID: c.Zones[0].ID, Object: "change " + c.ID, Code: CodeOvertakes,
			Message: fmt.Sprintf("The change by %s is still waiting and would overwrite this one, so it will not be published.", c.Author.Label()),
		}
		if i == maxOvertakenListed {
			more := fmt.Sprintf("%d more waiting changes will not be published; gdn change list shows them.", len(d.overtaken)-i)
			d.Plan.Warnings = append(d.Plan.Warnings, snapshot.Problem{Code: CodeOvertakes, Message: more})
			return
		}
		d.Plan.Warnings = append(d.Plan.Warnings, w)
	}
}
