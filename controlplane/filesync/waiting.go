package filesync

import (
	"context"
	"errors"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// checkWaiting refuses a sync whose result an unfinished change would spoil. A commit that reverts one
// which is still queued has no edits, but the zones would not stay as its files say.
func (s *Publisher) checkWaiting(ctx context.Context, p model.Principal, targets []edit.SyncTarget) error {
	byID := map[zone.ID]edit.SyncTarget{}
	for _, t := range targets {
		byID[t.Ref.ID] = t
	}
	open, err := s.Queue.List(ctx, change.Filter{Workspace: p.Workspace, Open: true}, model.Page{Limit: change.MaxOpenWorkspace})
	if err != nil {
		return err
	}
	open = slices.DeleteFunc(open, func(c *change.Change) bool {
		isUpdate := c.Author.Key != nil // a sync spares what those write
		return isUpdate || !slices.ContainsFunc(c.Zones, func(z change.ZoneRef) bool { return byID[z.ID].File != nil })
	})
	if err := s.Queue.LoadContent(ctx, open); err != nil {
		return err
	}
	for _, c := range open {
		for i, content := range c.Content.Zones {
			what, err := spoiledBy(content, c.Syncs, byID[c.Zones[i].ID])
			if err != nil {
				return err
			}
			if what != "" {
				why := change.Because(change.CodeConflict, "change %s is not published yet, and would make %s differ from the files", c.ID, what)
				await := remedy.AwaitChange.By(remedy.Line("change", "wait", c.ID))
				return change.WithWays(why, await, remedy.CancelChange.By(remedy.Line("undo", c.ID)))
			}
		}
	}
	return nil
}

// spoiledBy names something that an earlier change alters and the sync does not set again, or returns "".
func spoiledBy(earlier change.ZoneContent, isSync bool, t edit.SyncTarget) (what string, err error) {
	if t.File == nil {
		return "", nil
	}
	if earlier.Remove {
		return "zone " + t.Ref.Name.String(), nil
	}
	for _, op := range earlier.Ops {
		if isSync && wouldKeep(t, op) {
			return op.Item.String(), nil
		}
	}
	live := change.ItemsOf(t.Live)
	edits := earlier.Edits
	if earlier.Ops != nil {
		edits, err = change.Resolve(earlier.Ops, live)
		if _, fails := errors.AsType[*change.Reason](err); err != nil && !fails {
			return "", err
		}
	}
	rewritten := map[change.Item]bool{}
	for _, e := range model.Given(t.Content, change.ZoneContent{}).NamedItems() {
		rewritten[e.Item] = true
	}
	for _, e := range edits {
		records := slices.Concat(e.Before.Records, e.After.Records)
		isIgnored := slices.ContainsFunc(records, t.File.Ignores) || t.File.IgnoresObject(e.Kind, e.Name)
		isDeploy := len(records) > 0 && !slices.ContainsFunc(records, func(r zone.Record) bool { return !t.File.FollowsOrigins(r) })
		if rewritten[e.Item] || isIgnored || isDeploy {
			continue
		}
		current, err := live.Get(e.Item)
		if err != nil {
			return "", err
		}
		if !e.ServesAs(current, e.After) && !matchesFile(t, e) {
			return e.Item.String(), nil
		}
	}
	return "", nil
}

// wouldKeep reports whether a sync would keep the pause or certificate that an earlier sync writes. At its
// turn, it takes those for direct edits.
func wouldKeep(t edit.SyncTarget, earlier change.Op) bool {
	op, keeps := edit.KeepingOp(t.File, earlier.Item)
	if !keeps || op.Item.Kind == kinds.Pool.ID {
		return false
	}
	k, err := kinds.Lookup(op.Item.Kind)
	if err != nil {
		return false
	}
	kept, err := gitops.Keep(k, op.Value.JSON(), earlier.Value.JSON())
	return err == nil && string(kept) != op.Value.Body
}

// matchesFile reports whether an edit changes only the part of an object that a sync keeps.
func matchesFile(t edit.SyncTarget, e change.Edit) bool {
	op, keeps := edit.KeepingOp(t.File, e.Item)
	if !keeps {
		return false
	}
	_, after, err := change.Sides(t.Ref.Name, []change.Edit{e})
	if err != nil {
		return false
	}
	writes, err := change.Resolve([]change.Op{op}, change.ItemsOf(after))
	return err == nil && e.ServesAs(writes[0].After, e.After)
}
