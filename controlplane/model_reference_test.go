package controlplane_test

import (
	"maps"
	"slices"
	"strings"
)

// An item is a TXT record set or, if its name is listName, a list.
type item struct{ zone, name string }

const listName = "list"

func (i item) String() string { return i.name + "." + i.zone }

// content holds the value of each item that exists: its sorted members, separated by spaces.
type content map[item]string

func (c content) set(i item, value string) {
	if value == "" {
		delete(c, i)
	} else {
		c[i] = value
	}
}

// itemsOf returns the items that exist in any of the contents.
func itemsOf(contents ...content) []item {
	all := content{}
	for _, c := range contents {
		maps.Copy(all, c)
	}
	return slices.Collect(maps.Keys(all))
}

// differences returns the edits that turn c into next, in the given zones.
func (c content) differences(next content, zones []string) map[item]modelEdit {
	edits := map[item]modelEdit{}
	for _, i := range itemsOf(c, next) {
		if c[i] != next[i] && slices.Contains(zones, i.zone) {
			edits[i] = modelEdit{c[i], next[i]}
		}
	}
	return edits
}

type modelEdit struct{ before, after string }

func minus(value, other string) []string {
	return slices.DeleteFunc(strings.Fields(value), func(v string) bool { return slices.Contains(strings.Fields(other), v) })
}

// undone returns the value of an item after e is undone. Members that others have added stay. It fails
// if others have replaced what e wrote.
func (e modelEdit) undone(i item, current string) (value string, ok bool) {
	if current == e.after || current == e.before {
		return e.before, true
	}
	added := strings.Join(minus(e.after, e.before), " ")
	wholeList := i.name == listName && (e.before == "" || e.after == "" || current == "")
	if wholeList || len(minus(added, current)) > 0 {
		return current, false
	}
	members := append(minus(current, added), minus(e.before, e.after)...)
	slices.Sort(members)
	return strings.Join(slices.Compact(members), " "), true
}

// A request is something that was asked to go live. It has writes, reverts edits, or rolls back.
type request struct {
	id    string // with which it is undone
	order int
	zones []string
	byKey bool
	// clears is set if a key deletes a set that is saved. That counts even if the set is not live.
	clears bool
	// recovers is set for the publication that ends a recovery.
	recovers bool

	writes  content // has an empty value for a deletion
	saves   bool    // the writes are a change set's, as opposed to an apply's
	reverts map[item]modelEdit
	target  *request          // what it reverts
	from    map[string]uint64 // the version that each zone returns to
	undoes  uint64            // the only version that a bake's rollback undoes

	// A request without a change is published when its version has this generation.
	version, generation uint64

	barred    string // why it must never be published
	ended     bool
	published bool
	edits     map[item]modelEdit // what its publication did
	undone    bool               // it must be shown as undone while none of its edits is live
}

func (r *request) isUndo() bool { return r.reverts != nil || r.from != nil }

// A keyWrite is the value that an update last gave to an item, and the version in which it did.
type keyWrite struct {
	value   string
	version uint64
}

// reference is what the platform should hold.
type reference struct {
	live     content
	versions map[uint64]content // those that have been live
	dynamic  map[item]keyWrite
	drafts   map[string]bool // the values that a person saved, and that have not been live
	requests []*request
}

func (m *reference) clone() *reference {
	c := &reference{live: maps.Clone(m.live), versions: maps.Clone(m.versions), dynamic: maps.Clone(m.dynamic), drafts: maps.Clone(m.drafts)}
	copies := map[*request]*request{}
	for _, r := range m.requests {
		copies[r] = new(*r)
		copies[r].target = copies[r.target]
		c.requests = append(c.requests, copies[r])
	}
	return c
}

// result returns the content after r is published.
func (m *reference) result(r *request) content {
	next := maps.Clone(m.live)
	for i, value := range r.writes {
		next.set(i, value)
	}
	reverts := r.reverts
	if r.undoes != 0 {
		reverts = m.versions[r.from[r.zones[0]]].differences(m.versions[r.undoes], r.zones)
	}
	for i, e := range reverts {
		if r.undoes != 0 && m.keeps(i, r.from[i.zone]) {
			continue
		}
		value, _ := e.undone(i, m.live[i])
		next.set(i, value)
	}
	for _, i := range itemsOf(slices.Collect(maps.Values(m.versions))...) {
		target, rolledBack := r.from[i.zone]
		if rolledBack && r.undoes == 0 && !m.keeps(i, target) {
			next.set(i, m.versions[target][i])
		}
	}
	return next
}

// keeps reports whether a rollback to a version leaves an item as an update wrote it.
func (m *reference) keeps(i item, target uint64) bool {
	written := m.dynamic[i]
	// An update counts again once its value is back, as after the undo of a later change.
	var last keyWrite
	for _, r := range m.requests {
		e, edited := r.edits[i]
		stands := !r.undone || e.after == m.live[i]
		if r.byKey && r.published && edited && stands && r.version >= last.version {
			last = keyWrite{e.after, r.version}
		}
	}
	if last.version > target {
		written = last
	}
	return written.version > target && written.value == m.live[i]
}

// publish makes r live in a version.
func (m *reference) publish(r *request, version uint64) {
	next := m.result(r)
	r.published, r.version = true, version
	r.edits = m.live.differences(next, modelZones)
	for _, other := range m.requests {
		if !other.published && other.order < r.order && r.overtakes(other) {
			other.barred = "it was overtaken by " + r.id
		}
		if other.published && r.removes(other) {
			other.undone = true
		}
	}
	for i, e := range r.edits {
		switch {
		case r.byKey:
			m.dynamic[i] = keyWrite{e.after, version}
		case r.saves, r.reverts != nil:
			delete(m.dynamic, i)
		}
		for _, member := range strings.Fields(e.after) {
			delete(m.drafts, member)
		}
	}
	for i := range r.writes {
		if r.clears {
			m.dynamic[i] = keyWrite{"", version}
		}
	}
	m.live = next
	m.versions[version] = next
}

// overtakes reports whether an older request would overwrite what r has just published. No undo ends
// an update.
func (r *request) overtakes(older *request) bool {
	if older.byKey && r.isUndo() {
		return false
	}
	for i, value := range older.writes {
		if e, edited := r.edits[i]; edited && e.after != value {
			return true
		}
	}
	return false
}

// removes reports whether r, which has just been published, undoes an earlier request.
func (r *request) removes(earlier *request) bool {
	if r.target == earlier {
		return true
	}
	for i, e := range earlier.edits {
		target, rolledBack := r.from[i.zone]
		wasLive := r.edits[i].before == e.after && e.after != ""
		if rolledBack && r.undoes == 0 && target < earlier.version && wasLive && !earlier.byKey {
			return true
		}
	}
	return false
}

// standing counts the edits of a published request whose value is live, and those that have left no trace.
func (m *reference) standing(r *request) (whole, gone int) {
	for i, e := range r.edits {
		added := strings.Join(minus(e.after, e.before), " ")
		switch {
		case m.live[i] == e.after:
			whole++
		case added == "" || len(minus(added, m.live[i])) > 0:
			gone++
		}
	}
	return whole, gone
}

// hasDraft reports whether the saved value of an item has something that a person has yet to publish.
func (m *reference) hasDraft(saved content, i item) bool {
	return slices.ContainsFunc(strings.Fields(saved[i]), func(member string) bool { return m.drafts[member] })
}
