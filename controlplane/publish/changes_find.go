package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxMatches limits the changes that are read for one prefix.
const maxMatches = 100

// find returns the only change that p may see and whose ID starts with id, or ErrNotFound.
func (s *Changes) find(ctx context.Context, p model.Principal, id string) (*change.Change, error) {
	if err := mayViewChanges(p); err != nil {
		return nil, err
	}
	matches, err := s.startingWith(ctx, p, id)
	if err != nil {
		return nil, err
	}
	mayBeMore := len(matches) == maxMatches
	matches = slices.DeleteFunc(matches, func(c *change.Change) bool { return !c.VisibleTo(p) })
	switch {
	case len(matches) > 1:
		var ids []string
		for _, c := range matches {
			ids = append(ids, c.ID)
		}
		return nil, change.Because(change.CodeTarget, "%s", shortid.Ambiguity("change", id, ids))
	case mayBeMore: // the caller may not see the others
		return nil, change.Because(change.CodeTarget, "the IDs of several changes start with %s; give more of the ID", id)
	case len(matches) == 0:
		return nil, fmt.Errorf("change %.80q: %w", id, model.ErrNotFound)
	}
	return matches[0], nil
}

func (s *Changes) startingWith(ctx context.Context, p model.Principal, prefix string) ([]*change.Change, error) {
	first, last, valid := shortid.Range(prefix)
	switch {
	case !valid:
		return nil, nil
	case first == last:
		c, err := s.store.Get(ctx, first)
		if errors.Is(err, model.ErrNotFound) {
			return nil, nil
		}
		return []*change.Change{c}, err
	case p.Operator:
		return s.store.Between(ctx, "", first, last, maxMatches)
	}
	return s.store.Between(ctx, p.Workspace, first, last, maxMatches)
}

// Reverted returns the IDs that were undone by any of the last model.MaxPage changes of some zones. A
// version that was published without a change has no other record of its undo.
func (s *Changes) Reverted(ctx context.Context, zones []zone.ID) (map[string]bool, error) {
	var f change.Filter
	for _, id := range zones {
		f.Zones = append(f.Zones, string(id))
	}
	changes, err := s.store.List(ctx, f, model.Page{Limit: model.MaxPage})
	reverted := map[string]bool{}
	for _, c := range changes {
		if c.Kind == change.KindRevert && c.State == change.Published && !c.Undone {
			reverted[c.Reverts] = true
		}
	}
	return reverted, err
}
