package pair

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestItemsAreMatchedInOrder(t *testing.T) {
	var got strings.Builder
	record := func(before, after *string) {
		fmt.Fprintf(&got, "%s>%s ", *cmp.Or(before, new("")), *cmp.Or(after, new("")))
	}
	byLetter := func(a, b *string) int { return cmp.Compare((*a)[0], (*b)[0]) }
	check := func(want string) {
		t.Helper()
		if got.String() != want {
			t.Errorf("got %q, want %q", &got, want)
		}
		got.Reset()
	}

	Maps(map[int]string{3: "c1", 1: "a1"}, map[int]string{3: "c2", 2: "b2"}, cmp.Compare, func(_ int, before, after *string) { record(before, after) })
	check("a1> >b2 c1>c2 ")
	Sorted([]string{"a1", "c1"}, []string{"b2", "c2", "d2"}, byLetter, record)
	check("a1> >b2 c1>c2 >d2 ")
	Groups([]string{"b1", "b2", "c1"}, []string{"a1", "a2", "b3"}, byLetter, func(before, after []string) { fmt.Fprint(&got, before, after, ";") })
	check("[] [a1 a2];[b1 b2] [b3];[c1] [];")
}

func TestDifferingVisitsEditedAddedAndRemovedKeys(t *testing.T) {
	before := map[int]string{1: "same", 2: "old", 3: "removed"}
	for want, after := range map[string]map[int]string{
		"[]":      before,
		"[2 3 4]": {1: "same", 2: "new", 4: ""},
		"[1 2 3]": nil,
	} {
		var keys []int
		Differing(before, after, strings.EqualFold, func(key int) { keys = append(keys, key) })
		slices.Sort(keys)
		if got := fmt.Sprint(keys); got != want {
			t.Errorf("%v: got %s, want %s", after, got, want)
		}
	}
}
