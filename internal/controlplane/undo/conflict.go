package undo

import (
	"context"
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/publish"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxNamedChanges limits the later changes that the explanation of a conflict names.
const maxNamedChanges = 5

// explainConflict names the later changes that keep the revert c of t from fitting, and the commands
// that undo them. It returns nil if it cannot tell, and the queue's own reason then stands.
func (s *Undo) explainConflict(ctx context.Context, p model.Principal, t *target, c *change.Change) *change.Reason {
	current, err := s.openLive(ctx)
	if err != nil || current.Snap == nil {
		return nil
	}
	for i, ref := range c.Zones {
		live := current.Snap.Zone(ref.ID)
		if live == nil {
			continue
		}
		inverse, value, found := c.Content.Zones[i].Obstacle(live)
		if !found {
			continue
		}
		later, err := s.laterWrites(ctx, p, t, ref, inverse, value)
		if err != nil {
			return nil
		}
		return conflictReason(p, t, inverse.Item, later)
	}
	return nil
}

func conflictReason(p model.Principal, t *target, item change.Item, later []*target) *change.Reason {
	const otherwise = "publish the value that you want"
	if len(later) == 0 {
		return change.Because(change.CodeConflict, "a later change has replaced %s; find it with gdn history --zone ZONE and undo it first, or %s", item, otherwise)
	}
	cause := fmt.Sprintf("change %s by %s has replaced %s", later[0].ID, later[0].Author, item)
	var commands []string
	for _, l := range later {
		isVersion := l.wholeVersion != 0
		if publish.MayRevert(p, l.Change) != nil || (isVersion && model.IsTenant(p)) {
			return change.Because(change.CodeConflict, "%s; ask an operator to undo that first, or %s", cause, otherwise)
		}
		commands = append(commands, "gdn undo "+l.ID)
	}
	commands = append(commands, "gdn undo "+t.ID)
	return change.Because(change.CodeConflict, "%s; %s, or undo the later changes too: %s", cause, otherwise, strings.Join(commands, " && "))
}

// maxTracedVersions limits the versions of a zone that laterWrites opens.
const maxTracedVersions = 64

// laterWrites returns the changes after t, newest first, that must be undone before an inverse edit
// fits the item, which has the given value. It returns nil if it cannot find them all.
func (s *Undo) laterWrites(ctx context.Context, p model.Principal, t *target, ref change.ZoneRef, inverse change.Edit, value change.Value) (later []*target, err error) {
	current, err := s.openLive(ctx)
	if err != nil {
		return nil, err
	}
	version := current.Row.Version
	for range maxTracedVersions {
		// This skips the versions that a rollback of the zone has undone.
		last, err := build.LastEdit(ctx, s.store, []zone.ID{ref.ID}, version)
		if err != nil || last.Version == 0 {
			return nil, err
		}
		writers, err := s.changesOf(ctx, p, ref, last)
		if err != nil {
			return nil, err
		}
		for _, w := range writers {
			e, writes := w.EditOf(ref.ID, inverse.Item)
			// An undo and the change that it undid cancel out.
			cancelsOut := w.Undone || (w.Kind == change.KindRevert && !w.Redo)
			if !writes || cancelsOut || w.ID == t.ID || !e.ServesAs(e.After, value) {
				continue
			}
			later = append(later, w)
			value = e.Before
			if inverse.Fits(value) {
				return later, nil
			}
		}
		if len(later) >= maxNamedChanges {
			break
		}
		version = last.ParentVersion
	}
	return nil, nil
}

// changesOf returns what changed a zone in a version, newest first, as p may see it.
func (s *Undo) changesOf(ctx context.Context, p model.Principal, ref change.ZoneRef, v model.ZoneVersion) (found []*target, err error) {
	changes, err := s.queue.List(ctx, change.Filter{Version: v.Version, Zones: []string{string(ref.ID)}}, model.Page{Limit: model.MaxPage})
	if err != nil {
		return nil, err
	}
	for _, c := range changes {
		if !c.HadEffect() || !c.Touches(ref.ID) || !c.VisibleTo(p) {
			continue
		}
		w, err := s.find(ctx, p, c.ID)
		if err != nil {
			return nil, err
		}
		found = append(found, w)
	}
	if len(found) > 0 {
		return found, nil
	}
	whole := &change.Change{ID: idOf(change.Publication{To: v.Version})}
	whole.Author.Email = v.CreatedBy
	if model.IsTenant(p) {
		whole.Author.Email = "an operator"
	}
	err = s.addDifference(ctx, whole, v.ParentVersion, v.Version)
	return []*target{{ChangeView: publish.ChangeView{Change: whole}, wholeVersion: v.Version}}, err
}
