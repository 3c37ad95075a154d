package zonediff

import (
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
)

type ruleTracker struct {
	before, after, later *ruleList
	change, since        matching // from before to after, and from after to later
	moved                []bool   // by the change, by index in before
	// back links the rules of before that the change removed or edited to those of later that restore them.
	back matching
	// novel holds the rules of later that neither side of the change has.
	novel []int
}

func trackRules(of *versions, later Value) *ruleTracker {
	t := &ruleTracker{before: listRules(of.before), after: listRules(of.after), later: listRules(later)}
	t.change, t.moved = matchRules(t.before, t.after)
	t.since, _ = matchRules(t.after, t.later)
	isNew := func(k int) bool { return t.since.backward[k] == none || !t.isIntact(t.since.backward[k]) }
	t.back = newMatching(len(t.before.keys), len(t.later.keys))
	t.back.linkIf(func(i, k int) bool {
		j := t.change.forward[i]
		wasLost := j == none || t.after.keys[j] != t.before.keys[i]
		return wasLost && t.before.keys[i] == t.later.keys[k] && isNew(k)
	})
	t.novel = slices.DeleteFunc(free(t.back.backward), func(k int) bool { return !isNew(k) })
	return t
}

// isIntact reports whether later has rule j of after without an edit.
func (t *ruleTracker) isIntact(j int) bool {
	k := t.since.forward[j]
	return k != none && t.after.keys[j] == t.later.keys[k]
}

// find returns the index in later of rule i of before, in whatever form, or none.
func (t *ruleTracker) find(i int) int {
	j := t.change.forward[i]
	if j == none || t.back.forward[i] != none {
		return t.back.forward[i]
	}
	return t.since.forward[j]
}

func (t *ruleTracker) state(e Edit) State {
	switch {
	case e.Moved:
		return t.moveState(e)
	case e.To == none:
		return t.removalState(e.From)
	case t.isIntact(e.To):
		return Live
	case e.From != none && t.back.forward[e.From] != none:
		return Reversed
	case slices.ContainsFunc(t.novel, func(k int) bool { return t.after.resembles(e.To, t.later, k) }):
		return Unclear
	case e.From != none, slices.Contains(t.novel, t.since.forward[e.To]):
		return Replaced
	}
	return Reversed
}

func (t *ruleTracker) removalState(i int) State {
	isRewritten := func(k int) bool {
		return t.before.rules[i].Expression == t.later.rules[k].Expression && t.before.resembles(i, t.later, k)
	}
	switch {
	case t.back.forward[i] != none:
		return Reversed
	case slices.ContainsFunc(t.novel, isRewritten), t.placeOf(i) == none:
		return Unclear
	}
	return Live
}

// moveState looks at the rules that the moved one has passed.
func (t *ruleTracker) moveState(e Edit) State {
	place := t.find(e.From)
	if place == none {
		return Replaced
	}
	stillPassed, backInOrder := false, false
	for i, j := range t.change.forward {
		cameFirst := i < e.From
		if j == none || t.find(i) == none || cameFirst == (j < e.To) {
			continue
		}
		if cameFirst == (t.find(i) < place) {
			backInOrder = true
		} else {
			stillPassed = true
		}
	}
	switch {
	case !stillPassed:
		return Reversed
	case backInOrder, t.placeOf(e.From) == none:
		return Unclear
	}
	return Live
}

// placeOf returns the index in later at which rule i of before returns, or none if that is ambiguous.
//
// Suppose that a change removed B from A B C. It returns between A and C in X A C Y. In A X C, it could
// be on either side of X. A first or last rule returns next to its one neighbour, so a rule that
// has been appended since stays last.
func (t *ruleTracker) placeOf(i int) int {
	previous, next := t.neighbour(i, -1), t.neighbour(i, +1)
	switch {
	case next == none:
		return previous + 1
	case previous == none:
		return next
	case previous > next:
		return none
	}
	for k := previous + 1; k < next; k++ {
		j := t.since.backward[k]
		putThereByChange := j != none && (t.change.backward[j] == none || t.moved[t.change.backward[j]])
		if !putThereByChange {
			return none
		}
	}
	return previous + 1
}

// neighbour returns the index in later of the nearest rule on one side of rule i of before, or none. It
// skips the rules that are gone, and those that the change moved.
func (t *ruleTracker) neighbour(i, step int) int {
	for i += step; 0 <= i && i < len(t.moved); i += step {
		if k := t.find(i); k != none && !t.moved[i] {
			return k
		}
	}
	return none
}

func (t *ruleTracker) revert(live Edits) Value {
	rules := slices.Clone(t.later.rules)
	leaves := map[int]bool{} // by index in later
	var returning []int      // indexes in before
	for _, e := range live {
		if e.To == none {
			returning = append(returning, e.From)
			continue
		}
		switch k := t.since.forward[e.To]; {
		case e.Moved:
			leaves[k] = true
			returning = append(returning, e.From)
		case e.From == none, t.back.forward[e.From] != none:
			leaves[k] = true
		default:
			restored := t.before.rules[e.From]
			if rules[k].Description != t.after.rules[e.To].Description { // someone else has written it
				restored.Description = rules[k].Description
			}
			rules[k] = restored
		}
	}
	slices.Sort(returning)
	inserted := map[int][]zone.Rule{}
	for _, i := range returning {
		rule, place := t.before.rules[i], t.placeOf(i)
		if t.moved[i] { // it keeps its later edits
			rule = rules[t.find(i)]
		}
		inserted[place] = append(inserted[place], rule)
	}
	var result []zone.Rule
	for k, rule := range rules {
		result = append(result, inserted[k]...)
		if !leaves[k] {
			result = append(result, rule)
		}
	}
	return listValue(append(result, inserted[len(rules)]...))
}
