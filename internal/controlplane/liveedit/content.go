package liveedit

import (
	"context"
	"errors"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/config/exposure"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
)

// content returns the operations of the edit, each with its precondition. It returns nil if there is
// nothing to publish.
func (r *run) content(ctx context.Context) (*change.ZoneContent, error) {
	edits, err := r.zone.Edits()
	if err != nil {
		return nil, err
	}
	base, err := r.baseZone(ctx)
	if err != nil {
		return nil, err
	}
	content := &change.ZoneContent{Ops: r.merging}
	if base != nil && exposure.HasProtection(base) {
		content.Base = change.ZoneHash(base)
	}
	named := map[change.Item]bool{}
	for _, op := range r.merging {
		named[op.Item] = true
	}
	ops := change.OpsFor(edits)
	for _, item := range r.stated {
		ops = append(ops, change.Condition(item, true))
	}
	for _, op := range ops {
		if named[op.Item] {
			continue
		}
		named[op.Item] = true
		current, err := unchangedValue(op.Item, base, r.zone.Live)
		if err != nil {
			return nil, err
		}
		content.Ops = append(content.Ops, op.If(current))
	}
	if len(edits) > 0 && r.missing == nil {
		return content, nil
	}
	// Ending a pause that is still queued changes nothing now, but the site would not stay open. Such an
	// edit takes its turn in the queue, where its preconditions decide.
	rivals, err := r.openChangesOf(ctx, named)
	if err != nil || len(rivals) > 0 {
		return content, err
	}
	return nil, r.missing
}

// baseZone returns the served zone that the edit is based on, or nil if it was not published.
func (r *run) baseZone(ctx context.Context) (*zone.Zone, error) {
	switch {
	case r.result.Base == 0, r.result.Base == r.published.Version && r.zone.Live == nil:
		return nil, nil
	case r.result.Base == r.published.Version:
		return r.zone.Live.Served(), nil
	}
	v, err := r.Versions.OpenRecent(ctx, r.result.Base)
	if _, gone := errors.AsType[*model.TargetError](err); gone {
		return nil, change.Because(change.CodePrecondition, "version %d, which the edit is based on, is not stored; read the live value again", r.result.Base)
	}
	if err != nil {
		return nil, err
	}
	return v.Snap.Zone(r.zone.Row.ID), nil
}

// unchangedValue returns the value of an item in live. It fails if base has another.
func unchangedValue(item change.Item, base, live *zone.Zone) (change.Value, error) {
	was, err := change.ItemsOf(base).Get(item)
	if err != nil {
		return was, err
	}
	now, err := change.ItemsOf(live).Get(item)
	if err == nil && !item.ServesAs(was, now) {
		err = change.Because(change.CodePrecondition, "another change has edited %s since it was read", item)
	}
	// The queue compares with the served zone, which lacks a phase whose rules are all disabled.
	if item.ServesAs(now, change.Value{}) {
		now = change.Value{}
	}
	return now, err
}

// whyOvertaken refuses the correction of its author's unfinished change. In the queue, the mistake would
// go live first, and the correction would then fail its preconditions.
func (r *run) whyOvertaken(ctx context.Context, content change.ZoneContent) (why *change.Reason, _ error) {
	guarded := map[change.Item]bool{}
	for _, op := range content.Ops[len(r.merging):] {
		guarded[op.Item] = true
	}
	rivals, err := r.openChangesOf(ctx, guarded)
	author := change.HoldersOf(change.AuthorOf(r.p)).User
	for _, c := range rivals {
		isEdit := c.Kind == change.KindOps || c.Kind == change.KindApply
		if !isEdit || c.Author.Key != nil || change.HoldersOf(c.Author).User != author {
			continue
		}
		why = change.Because(change.CodeConflict, "your unfinished change %s edits the same site, record or object, so this edit was not queued", c.ID)
		await := remedy.AwaitChange.Run(remedy.Line("change", "wait", c.ID))
		why = change.WithFix(why, "%s; %s", await, remedy.CancelChange.Run(remedy.Line("undo", c.ID)))
		break
	}
	return why, err
}

// openChangesOf returns the unfinished changes that edit one of the items.
func (r *run) openChangesOf(ctx context.Context, items map[change.Item]bool) (found []*change.Change, _ error) {
	id := r.zone.Row.ID
	open, err := r.Queue.List(ctx, change.Filter{Zones: []string{string(id)}, Open: true}, model.Page{Limit: change.MaxOpenWorkspace})
	if err != nil {
		return nil, err
	}
	if err := r.Queue.LoadContent(ctx, open); err != nil {
		return nil, err
	}
	isNamed := func(e change.Edit) bool { return items[e.Item] }
	for _, c := range open {
		for i, content := range c.Content.Zones {
			wholeZone := content.Remove || content.From != 0
			edits := slices.Concat(content.Edits, content.NamedItems())
			if c.Zones[i].ID == id && (wholeZone || slices.ContainsFunc(edits, isNamed)) {
				found = append(found, c)
			}
		}
	}
	return found, nil
}
