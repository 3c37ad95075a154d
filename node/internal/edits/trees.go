package edits

import (
	"fmt"
	"reflect"
	"slices"
)

// maxPairs limits the comparisons between the edited elements of one list.
const maxPairs = 100_000

// remains reports whether later has any of the differences between before and after. All three are
// decoded JSON, in which nil stands for an absent field.
func remains(before, after, later any) bool {
	switch {
	case reflect.DeepEqual(before, after), reflect.DeepEqual(before, later):
		return false
	case reflect.DeepEqual(after, later):
		return true
	}
	example := before
	if example == nil {
		example = after
	}
	switch example.(type) {
	case map[string]any:
		return remainsInObject(as[map[string]any](before), as[map[string]any](after), as[map[string]any](later))
	case []any:
		return remainsInList(as[[]any](before), as[[]any](after), as[[]any](later))
	}
	return false
}

// as returns v, or an empty value if v is absent.
func as[T any](v any) T {
	t, _ := v.(T)
	return t
}

func remainsInObject(before, after, later map[string]any) bool {
	for field := range before {
		if remains(before[field], after[field], later[field]) {
			return true
		}
	}
	for field := range after {
		if before[field] == nil && remains(nil, after[field], later[field]) {
			return true
		}
	}
	return false
}

// remainsInList matches elements by content, because an insertion shifts the others.
func remainsInList(before, after, later []any) bool {
	unedited, added := partition(after, before)
	stillAdded, _ := partition(added, later)
	if len(stillAdded) > 0 || staysReordered(before, unedited, later) {
		return true
	}
	_, removed := partition(before, after)
	_, stillRemoved := partition(removed, later)
	_, novel := partition(later, before)
	// A removed element is accounted for if its replacement was replaced in turn.
	if len(stillRemoved) > min(len(added), len(novel)) {
		return true
	}
	if len(added)*len(novel) > maxPairs {
		return true
	}
	// A new element may be an added one with another field edited, such as an origin's weight.
	for i, element := range added {
		var replaced any
		if i < len(removed) {
			replaced = removed[i]
		}
		if slices.ContainsFunc(novel, func(n any) bool { return remains(replaced, element, n) }) {
			return true
		}
	}
	return false
}

// staysReordered reports whether the elements that all three lists share were reordered, and have not
// been put back. unedited holds the elements of before that the edits kept, in their new order.
func staysReordered(before, unedited, later []any) bool {
	orderAfter, _ := partition(unedited, later)
	orderBefore, _ := partition(before, orderAfter)
	orderLater, _ := partition(later, orderAfter)
	return !reflect.DeepEqual(orderBefore, orderAfter) && !reflect.DeepEqual(orderBefore, orderLater)
}

// partition divides list into the elements that other has too, and the rest.
func partition(list, other []any) (shared, rest []any) {
	key := func(element any) string { return fmt.Sprintf("%#v", element) } // sorts the keys of maps
	inOther := make(map[string]bool, len(other))
	for _, element := range other {
		inOther[key(element)] = true
	}
	for _, element := range list {
		if inOther[key(element)] {
			shared = append(shared, element)
		} else {
			rest = append(rest, element)
		}
	}
	return shared, rest
}
