package publish

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/zone"
)

// A fold passes the changes that wait, but keeps the order of each name. Suppose that a frozen change
// deletes the name printer, and updates then write printer and laptop. The fold takes laptop. The other
// update stays in the log until the deletion is published, which would otherwise undo it.

// ownerName is a name in a zone.
type ownerName struct {
	zone zone.ID
	name string
}

// nameIndex holds the names whose records each unfinished change writes or tests, by its ID.
type nameIndex map[string][]ownerName

// load makes x cover the zones in which a fold may pass a change. Usually there are none.
func (x *nameIndex) load(ctx context.Context, store QueueStore, b *change.Backlog, mayFold func(*change.Change) bool) error {
	updated, mixed := map[zone.ID]bool{}, map[zone.ID]bool{}
	for _, c := range b.Changes {
		for _, z := range c.Zones {
			updated[z.ID] = updated[z.ID] || mayFold(c)
			mixed[z.ID] = mixed[z.ID] || !mayFold(c) || !c.Logged || c.Group != ""
		}
	}
	next := nameIndex{}
	var missing []*change.Change
	for _, c := range b.Changes {
		if names, known := (*x)[c.ID]; known {
			next[c.ID] = names
		} else if slices.ContainsFunc(c.Zones, func(z change.ZoneRef) bool { return updated[z.ID] && mixed[z.ID] }) {
			missing = append(missing, new(*c))
		}
	}
	if err := store.LoadContent(ctx, missing); err != nil {
		return err
	}
	for _, c := range missing {
		next[c.ID] = namesOf(c)
	}
	*x = next
	return nil
}

func namesOf(c *change.Change) (names []ownerName) {
	for i, content := range c.Content.Zones {
		add := func(item change.Item) {
			if item.IsRecords() {
				names = append(names, ownerName{c.Zones[i].ID, item.Name})
			}
		}
		for _, op := range content.Ops {
			add(op.Item)
		}
		for _, e := range content.Edits {
			add(e.Item)
		}
	}
	return names
}

// inOrder returns the selected changes that can share a version without passing another change of
// their names, oldest first.
func (x nameIndex) inOrder(b *change.Backlog, selects func(*change.Change) bool) (batch []*change.Change) {
	waiting := map[ownerName]bool{}
	size := 0
	for _, c := range b.Changes {
		if c.State.Final() {
			continue
		}
		follows := slices.ContainsFunc(x[c.ID], func(n ownerName) bool { return waiting[n] })
		isApart := len(batch) > 0 && c.Group != batch[0].Group // after a failure; see setAside
		if follows || isApart || !selects(c) {
			for _, n := range x[c.ID] {
				waiting[n] = true
			}
			continue
		}
		batch = append(batch, c)
		size += c.Size
		if len(batch) == change.MaxBatch || size >= change.MaxBatchBytes {
			break
		}
	}
	return batch
}
