package change

import (
	"errors"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Overwrites returns why c must not be published after a later request has turned the live content
// from before into after, or nil. c would then overwrite what that request decided. Its content must
// be loaded.
func (c *Change) Overwrites(before, after *snapshot.Snapshot) (*Reason, error) {
	for i, content := range c.Content.Zones {
		ref := c.Zones[i]
		old, next := model.ZoneIn(before, ref.ID), after.Zone(ref.ID)
		switch {
		case ZoneHash(old) == ZoneHash(next), content.Remove && next == nil:
			continue
		case content.Remove, next == nil:
			return OvertakenIn("zone " + ref.Name.String()), nil
		}
		item, err := content.overwrites(c.Kind, old, next)
		if err != nil {
			return nil, err
		}
		if item != nil {
			return OvertakenIn(item.String()), nil
		}
	}
	return nil, nil
}

// NoteSuperseded records which sets of a logged update differ between before and after. The update
// returns to the queue without them, or whole if after never goes live.
func (c *Change) NoteSuperseded(before, after *snapshot.Snapshot) {
	id := c.Zones[0].ID
	was, is := ItemsOf(model.ZoneIn(before, id)), ItemsOf(after.Zone(id))
	for _, e := range c.Content.Zones[0].NamedItems() {
		e.Before, _ = was.Get(e.Item) // only objects can fail
		e.After, _ = is.Get(e.Item)
		if !e.Before.Equal(e.After) {
			c.Superseded = new(append(model.Given(c.Superseded, nil), e))
		}
	}
}

// OvertakenIn returns the reason of a change that was overtaken in what.
func OvertakenIn(what string) *Reason {
	return Because(CodeConflict, "a later change of %s was published while this one was waiting; send it again if it is still wanted", what)
}

// overwrites returns an item that differs between old and next, and that content would change again.
func (content ZoneContent) overwrites(kind Kind, old, next *zone.Zone) (*Item, error) {
	was, is := ItemsOf(old), ItemsOf(next)
	writes, resolved := content.Edits, true
	if content.Ops != nil {
		var err error
		writes, err = Resolve(content.Ops, is)
		// An operation that fails now can succeed after other waiting changes, with any value.
		if _, fails := errors.AsType[*Reason](err); fails {
			writes, resolved = content.NamedItems(), false
		} else if err != nil {
			return nil, err
		}
	}
	for _, e := range writes {
		earlier, err := was.Get(e.Item)
		if err != nil {
			return nil, err
		}
		decided, err := is.Get(e.Item)
		if err != nil {
			return nil, err
		}
		agrees := resolved && e.ServesAs(e.After, decided)
		if agrees || e.ServesAs(earlier, decided) {
			continue
		}
		if resolved && content.keepsAll(Edit{e.Item, earlier, decided}, e.After) {
			continue
		}
		// An undo writes only its own fields, and any other change the whole item.
		if kind != KindRevert || !e.mergesAfter(old, next, earlier, decided) {
			return &e.Item, nil
		}
	}
	return nil, nil
}

// keepsAll reports whether content is a sync that leaves a later edit, such as a pause, in its result.
func (content ZoneContent) keepsAll(later Edit, result Value) bool {
	if !slices.ContainsFunc(content.Ops, func(op Op) bool { return op.Keep && op.Item == later.Item }) {
		return false
	}
	merged, ok := later.Merge(result)
	return ok && later.ServesAs(merged.After, result)
}

// mergesAfter reports whether the step from old to next, which turned the item from earlier into
// decided, has either done what e does or left e's fields alone.
func (e Edit) mergesAfter(old, next *zone.Zone, earlier, decided Value) bool {
	if alone, ok := e.Merge(earlier); ok && e.ServesAs(alone.After, decided) {
		return true
	}
	_, fits := e.Merge(decided)
	undone, err := FieldsOf(Inverse([]Edit{e})...)
	return fits && err == nil && slices.Equal(undone.StatesIn(old), undone.StatesIn(next))
}

// NamedItems returns an edit without values for each item that the operations write.
func (content ZoneContent) NamedItems() (edits []Edit) {
	for _, op := range slices.DeleteFunc(slices.Clone(content.Ops), Op.IsCondition) {
		edits = append(edits, Edit{Item: op.Item})
	}
	return edits
}

// OlderThan returns the unfinished changes that precede one of the batch in a zone, and are not in it.
func (b *Backlog) OlderThan(batch []*Change) (older []*Change) {
	inBatch := map[*Change]bool{}
	for _, c := range batch {
		inBatch[c] = true
	}
	followed := map[zone.ID]bool{}
	for _, c := range slices.Backward(b.Changes) {
		if inBatch[c] {
			for _, z := range c.Zones {
				followed[z.ID] = true
			}
		} else if !c.State.Final() && slices.ContainsFunc(c.Zones, func(z ZoneRef) bool { return followed[z.ID] }) {
			older = append(older, c)
		}
	}
	return older
}
