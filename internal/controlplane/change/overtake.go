package change

import (
	"errors"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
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
		item, err := content.overwrites(old, next)
		if err != nil {
			return nil, err
		}
		if item != nil {
			return OvertakenIn(item.String()), nil
		}
	}
	return nil, nil
}

// OvertakenIn returns the reason of a change that was overtaken in what.
func OvertakenIn(what string) *Reason {
	return Because(CodeConflict, "a later change of %s was published while this one was waiting; send it again if it is still wanted", what)
}

// overwrites returns an item that differs between old and next, and that content would change again.
func (content ZoneContent) overwrites(old, next *zone.Zone) (*Item, error) {
	was, is := ItemsOf(old), ItemsOf(next)
	writes, resolved := content.Edits, true
	if content.Ops != nil {
		var err error
		writes, err = Resolve(content.Ops, is)
		// An operation that fails now can succeed after other waiting changes, with any value.
		if _, fails := errors.AsType[*Reason](err); fails {
			writes, resolved = content.namedItems(), false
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
		if !e.ServesAs(earlier, decided) && !agrees {
			return &e.Item, nil
		}
	}
	return nil, nil
}

// namedItems returns an edit without values for each item that the operations write.
func (content ZoneContent) namedItems() (edits []Edit) {
	for _, op := range slices.DeleteFunc(slices.Clone(content.Ops), Op.isCondition) {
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
