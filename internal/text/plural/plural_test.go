package plural

import (
	"slices"
	"testing"
)

func TestRestIsCounted(t *testing.T) {
	names := []string{"a", "b", "c", "d"}
	for shown, want := range map[int]string{1: "a and 3 more", 3: "a, b, c and 1 more", 4: "a, b, c, d"} {
		if got := FirstNames(names, shown); got != want {
			t.Errorf("%d shown: got %q, want %q", shown, got, want)
		}
	}
	if got := FirstLines(names, 2); !slices.Equal(got, []string{"a", "b", "and 2 more"}) || names[2] != "c" {
		t.Errorf("got %q, and the argument is now %q", got, names)
	}
}
