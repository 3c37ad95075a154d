package dnsupdate

import (
	"cmp"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// Merge replaces the waiting updates of some names with their net effect, at the end of the queue.
type Merge struct {
	Replaced []*change.Change
	// Net has one element for each key whose updates have an effect.
	Net []NetUpdate
}

// NetUpdate is the net effect of the updates of one key.
type NetUpdate struct {
	Author change.Author // of the last update
	Edits  []zonedns.Edit
}

// entryOverhead is the approximate size of an update in the log without its records, in bytes.
const entryOverhead = 256

func sizeOf(edits []zonedns.Edit) int {
	size := entryOverhead
	for _, e := range edits {
		size += len(e.Name)
		for _, content := range e.Contents {
			size += len(content)
		}
	}
	return size
}

// Waiting is the unpublished part of a zone.
type Waiting struct {
	Published *zone.Zone
	// Outdated means that nodes may serve records that Published lacks.
	Outdated bool
	Log      zonedns.Entries
	// Changes holds the unfinished changes with their content, oldest first.
	Changes []*change.Change
}

// Merges returns the merges that change neither what nodes serve nor what will be published. It returns
// none unless they shrink the log by minSaving bytes.
func (w Waiting) Merges(minSaving int) (merges []Merge) {
	entries := map[string]zonedns.Entry{}
	for _, e := range w.Log {
		if e.Pending() {
			entries[e.Change()] = e
		}
	}
	unfinished := map[string]bool{}
	for _, c := range w.Changes {
		unfinished[c.ID] = true
	}
	for id := range entries {
		if !unfinished[id] { // it is about to be settled or queued again, which changes the order
			return nil
		}
	}

	saving := 0
	for _, group := range groupByName(w.movable(entries), entries) {
		m := w.merge(group, entries)
		saved := m.saving(entries)
		if saved > 0 && len(m.Net) < len(group) {
			merges = append(merges, m)
			saving += saved
		}
	}
	if saving < minSaving {
		return nil
	}
	served := w.Log.Apply(w.Published)
	return slices.DeleteFunc(merges, func(m Merge) bool {
		// The net effects of several keys cannot always be put in an order that gives the same records.
		return m.isTooLarge() || !slices.Equal(m.ApplyTo(w.Log, nil).Apply(w.Published).Records, served.Records)
	})
}

// movable returns the logged updates that can move to the end of the queue without passing another
// change of their names, oldest first.
func (w Waiting) movable(entries map[string]zonedns.Entry) (found []*change.Change) {
	pinned := Names{}
	for _, c := range slices.Backward(w.Changes) {
		e, isLogged := entries[c.ID]
		// Merging a combined entry would tie its names together.
		mayMerge := isLogged && !e.Combined && c.State == change.Queued
		if mayMerge && !pinned.HasAny(e.Edits) {
			found = append(found, c)
			continue
		}
		ops, known := recordOps(c, w.Published.ID)
		if !known {
			break
		}
		for _, op := range ops {
			pinned[op.Item.Name] = true
		}
	}
	slices.Reverse(found)
	return found
}

// recordOps returns the operations of c on a zone, unless it may change more than the records they name.
func recordOps(c *change.Change, id zone.ID) (ops []change.Op, known bool) {
	if c.Kind != change.KindOps {
		return nil, false
	}
	at := slices.IndexFunc(c.Zones, func(z change.ZoneRef) bool { return z.ID == id })
	ops = c.Content.Zones[at].Ops
	return ops, !slices.ContainsFunc(ops, func(op change.Op) bool { return !op.Item.IsRecords() })
}

// groupByName splits updates into groups that share no name, and keeps the order within each.
func groupByName(updates []*change.Change, entries map[string]zonedns.Entry) (groups [][]*change.Change) {
	parent := map[string]string{}
	root := func(name string) string {
		for parent[name] != "" {
			name = parent[name]
		}
		return name
	}
	for _, c := range updates {
		edits := entries[c.ID].Edits
		for _, e := range edits {
			if a, b := root(edits[0].Name), root(e.Name); a != b {
				parent[b] = a
			}
		}
	}
	byRoot := map[string][]*change.Change{}
	for _, c := range updates {
		name := root(entries[c.ID].Edits[0].Name)
		byRoot[name] = append(byRoot[name], c)
	}
	for _, name := range slices.Sorted(maps.Keys(byRoot)) {
		groups = append(groups, byRoot[name])
	}
	return groups
}

// merge keeps the keys apart, because each has its own grant and its own audit entries.
func (w Waiting) merge(group []*change.Change, entries map[string]zonedns.Entry) Merge {
	edits := map[zonedns.Stamp][]zonedns.Edit{}
	last := map[zonedns.Stamp]*change.Change{}
	for _, c := range group {
		key := c.Author.Key.Created
		edits[key] = append(edits[key], entries[c.ID].Edits...)
		last[key] = c
	}
	m := Merge{Replaced: group}
	for _, c := range group {
		key := c.Author.Key.Created
		if last[key] != c {
			continue
		}
		if net := w.netEdits(edits[key]); len(net) > 0 {
			m.Net = append(m.Net, NetUpdate{Author: c.Author, Edits: net})
		}
	}
	return m
}

// netEdits returns few edits with the effect of many.
func (w Waiting) netEdits(edits []zonedns.Edit) []zonedns.Edit {
	type value struct {
		change.Item
		content string
	}
	sets := map[change.Item]*rrset{}
	var order []change.Item
	firstAction := map[value]change.Action{}
	for _, op := range OpsOf(edits) {
		s := sets[op.Item]
		if s == nil {
			s = new(rrset)
			sets[op.Item] = s
			order = append(order, op.Item)
		}
		if op.Action == change.Set || op.Action == change.Delete {
			*s = rrset{cleared: true}
		}
		for _, r := range op.Value.Records {
			v := value{op.Item, r.Content}
			firstAction[v] = cmp.Or(firstAction[v], op.Action)
			if op.Action != change.Remove {
				s.add(r)
				continue
			}
			s.remove(r)
			// Otherwise a client that deletes each old value by name would leave all of them in the log.
			if firstAction[v] == change.Add && !w.mayBeServed(r) {
				s.removed = without(s.removed, r)
			}
		}
	}

	// A CNAME record and its rivals must be gone before the other is added.
	var removals, additions []change.Op
	for _, item := range order {
		for _, op := range sets[item].ops(item) {
			if op.Action == change.Delete || op.Action == change.Remove {
				removals = append(removals, op)
			} else {
				additions = append(additions, op)
			}
		}
	}
	return EditsOf(append(removals, additions...))
}

// mayBeServed reports whether a node may have r in its snapshot.
func (w Waiting) mayBeServed(r zone.Record) bool {
	isSame := func(o zone.Record) bool { return o.Content == r.Content }
	return w.Outdated || slices.ContainsFunc(recordsAt(w.Published, r.Name, r.Type), isSame)
}

func (m Merge) saving(entries map[string]zonedns.Entry) (bytes int) {
	for _, c := range m.Replaced {
		bytes += sizeOf(entries[c.ID].Edits)
	}
	for _, u := range m.Net {
		bytes -= sizeOf(u.Edits)
	}
	return bytes
}

func (m Merge) isTooLarge() bool {
	return slices.ContainsFunc(m.Net, func(u NetUpdate) bool { return len(u.Edits) > change.MaxOps })
}

// ApplyTo returns the log after the merge. ids holds the IDs of the changes for Net, if they exist yet.
func (m Merge) ApplyTo(log zonedns.Entries, ids []string) zonedns.Entries {
	replaced := map[string]bool{}
	for _, c := range m.Replaced {
		replaced[c.ID] = true
	}
	log = slices.DeleteFunc(slices.Clone(log), func(e zonedns.Entry) bool { return replaced[e.Change()] })
	for i, u := range m.Net {
		e := zonedns.Entry{Key: u.Author.Key.Created, Edits: u.Edits}
		if ids != nil {
			e.ID = ids[i]
		}
		log = append(log, e)
	}
	return log
}
