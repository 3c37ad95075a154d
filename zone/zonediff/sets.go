package zonediff

import (
	"reflect"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
)

// setFields names the lists whose members are independent of each other. Any other list is one value,
// because its order matters or because an empty one stands for a default.
//
// A set has one Edit however many members come and go, since a generated list can replace millions.
var setFields = []string{"items", "redirect_from", "maintenance_exempt", "trusted_proxies", "cors", "copy_headers", "query_parameters"}

func (e Edit) isSet() bool {
	isList := reflect.ValueOf(either(e.Before, e.After)).Kind() == reflect.Slice
	return isList && slices.Contains(setFields, e.Path[len(e.Path)-1])
}

// Members returns what an edit adds to a list of strings or names, and what it removes.
func (e Edit) Members() (added, removed []string) {
	before, after := membersOf(e.Before), membersOf(e.After)
	return without(after, before), without(before, after)
}

func membersOf(set Value) []string {
	members := as[[]string](set)
	for _, name := range as[[]zone.Name](set) {
		members = append(members, name.String())
	}
	return members
}

// without returns the members of set that others lacks. Neither has duplicates.
func without[T comparable](set, others []T) (rest []T) {
	// Most edits of a large list leave both of its ends as they are.
	for len(set) > 0 && len(others) > 0 && set[0] == others[0] {
		set, others = set[1:], others[1:]
	}
	for len(set) > 0 && len(others) > 0 && set[len(set)-1] == others[len(others)-1] {
		set, others = set[:len(set)-1], others[:len(others)-1]
	}
	shared := make(map[T]bool, len(set))
	for _, member := range set {
		shared[member] = false
	}
	for _, member := range others {
		if _, ok := shared[member]; ok {
			shared[member] = true
		}
	}
	for _, member := range set {
		if !shared[member] {
			rest = append(rest, member)
		}
	}
	return rest
}

// turnoverOf follows the members of a set through three versions.
func turnoverOf(before, after, later []string) (t turnover, added, removed int) {
	came, went := without(after, before), without(before, after)
	t.addedAndGone = len(without(came, later))
	t.stillRemoved = len(without(went, later))
	t.novel = len(without(without(later, after), went))
	return t, len(came), len(went)
}

// setState returns the state of the edit of a set that has been edited again.
func setState(set fieldTracker) State {
	t, added, _ := turnoverOf(membersOf(set.before), membersOf(set.after), membersOf(set.later))
	switch {
	case t.addedAndGone < added:
		return Live
	case t.stillRemoved == 0:
		return Reversed
	case t.ofRemoval() == Replaced:
		return Replaced
	}
	return Live
}

func revertSet(set fieldTracker) Value {
	if _, isNames := either(set.before, set.after).([]zone.Name); isNames {
		return revertMembers[zone.Name](set)
	}
	return revertMembers[string](set)
}

func revertMembers[T comparable](set fieldTracker) Value {
	before, after, later := as[[]T](set.before), as[[]T](set.after), as[[]T](set.later)
	kept := without(later, without(after, before))
	restored := without(without(before, after), later)
	return listValue(append(kept, restored...))
}
