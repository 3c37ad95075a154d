package dnsupdate

import (
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// EditsOf returns the operations of an update as they appear in the log, without their conditions.
func EditsOf(ops []change.Op) (edits []zonedns.Edit) {
	for _, op := range ops {
		if op.IsCondition() {
			continue
		}
		e := zonedns.Edit{Action: string(op.Action), Name: op.Item.Name, Type: op.Item.Type}
		for _, r := range op.Value.Records {
			e.Contents = append(e.Contents, r.Content)
			e.TTL, e.ZeroTTL = r.TTL, r.ZeroTTL
		}
		edits = append(edits, e)
	}
	return edits
}

// OpsOf is the inverse of EditsOf.
func OpsOf(edits []zonedns.Edit) (ops []change.Op) {
	for _, e := range edits {
		ops = append(ops, change.Op{Action: change.Action(e.Action), Item: setOf(e), Value: change.Value{Records: e.Records()}})
	}
	return ops
}

func setOf(e zonedns.Edit) change.Item { return change.Item{Name: e.Name, Type: e.Type} }

// Outcomes holds, by ID, the changes of a log that are no longer in the queue. A change that the
// database has lost is nil.
type Outcomes map[string]*change.Change

// Settle marks the entries whose changes are published, and removes those whose changes were cancelled
// or refused. It reports whether there were any.
func (o Outcomes) Settle(entries zonedns.Entries) (settled zonedns.Entries, changed bool) {
	for _, e := range entries {
		switch c := o[e.Change()]; {
		case c == nil, !e.Pending(), o.Orphaned(e):
		case c.State == change.Published:
			e.Published = zonedns.Publication{Epoch: max(c.Epoch, 1), Generation: c.Generation, At: zonedns.Stamp(c.UpdatedAt.UnixMicro())}
			changed = true
		default:
			changed = true
			continue
		}
		settled = append(settled, e)
	}
	return publishedFirst(settled), changed
}

// publishedFirst moves published entries ahead of the pending ones of other names, which a fold has
// passed. Nodes would otherwise keep applying them, and the log could not drop them.
func publishedFirst(entries zonedns.Entries) zonedns.Entries {
	var first, rest zonedns.Entries
	waiting := Names{}
	for _, e := range entries {
		if e.Pending() || waiting.HasAny(e.Edits) {
			waiting.Add(e.Edits)
			rest = append(rest, e)
		} else {
			first = append(first, e)
		}
	}
	return append(first, rest...)
}

// Orphaned reports whether the change of e has ended without a decision about all its edits. A restore
// has then lost it, or a later change has overtaken a part of it.
func (o Outcomes) Orphaned(e zonedns.Entry) bool {
	c, ended := o[e.Change()]
	if !ended || !e.Pending() {
		return false
	}
	isLost := c == nil || (c.Reason != nil && c.Reason.Code == change.CodeHistoryLost)
	return isLost || c.Superseded != nil
}

// Survivors returns the edits of e, except those of the sets that a later change has replaced in live.
func (o Outcomes) Survivors(e zonedns.Entry, live *zone.Zone) []zonedns.Edit {
	c := o[e.Change()]
	if c == nil || c.Superseded == nil {
		return e.Edits
	}
	replaced := map[change.Item]bool{}
	for _, later := range *c.Superseded {
		now, _ := change.ItemsOf(live).Get(later.Item) // only objects can fail
		replaced[later.Item] = !now.Equal(later.Before)
	}
	return slices.DeleteFunc(slices.Clone(e.Edits), func(edit zonedns.Edit) bool { return replaced[setOf(edit)] })
}

// Split separates the entries that need a new change from the others. That change goes to the end of
// the queue, so later updates of the same names need one too.
func (o Outcomes) Split(entries zonedns.Entries, live *zone.Zone) (kept, again zonedns.Entries) {
	names := Names{}
	for _, e := range entries {
		if !o.Orphaned(e) && !names.HasAny(e.Edits) {
			kept = append(kept, e)
			continue
		}
		e.Edits = o.Survivors(e, live)
		e.Published = zonedns.Publication{}
		if len(e.Edits) > 0 {
			names.Add(e.Edits)
			again = append(again, e)
		}
	}
	return kept, again
}

// Names is a set of owner names.
type Names map[string]bool

// Add adds the names of edits.
func (n Names) Add(edits []zonedns.Edit) {
	for _, e := range edits {
		n[e.Name] = true
	}
}

// HasAny reports whether n has the name of one of the edits.
func (n Names) HasAny(edits []zonedns.Edit) bool {
	return slices.ContainsFunc(edits, func(e zonedns.Edit) bool { return n[e.Name] })
}
