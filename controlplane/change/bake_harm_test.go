package change

import (
	"slices"
	"testing"
)

func TestSplitHarmReturnsOnlyPlainValues(t *testing.T) {
	const harm = "3 of 4 requests for /cart returned 4xx"
	for _, accept := range [][]string{nil, {"a1e428f7"}, {"a1e428f7:20%", "5c0ffee2"}} {
		if text, got := SplitHarm(JoinHarm(harm, accept)); text != harm || !slices.Equal(got, accept) {
			t.Errorf("got %q and %q, want the values %q", text, got, accept)
		}
	}
	quoted := JoinHarm("requests for /", []string{"x; ls"})
	if text, got := SplitHarm(quoted); text != quoted || got != nil {
		t.Errorf("got %q and %q, want no values", text, got)
	}
}
