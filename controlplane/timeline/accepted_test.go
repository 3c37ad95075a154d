package timeline

import (
	"slices"
	"testing"
)

func TestBusyAuthorsAndLargeVersionsHideNoAcceptance(t *testing.T) {
	var got []string
	for _, a := range inTurns([]Acceptance{
		{Zone: "a", Actor: "script", Change: "small ban", Share: 0.01},
		{Zone: "b", Actor: "operator", Version: 7},
		{Zone: "c", Actor: "operator", Version: 7},
		{Zone: "a", Actor: "script", Change: "total ban", Share: 1},
		{Zone: "a", Actor: "colleague", Change: "removal"},
	}) {
		got = append(got, a.entryID())
	}
	if want := []string{"total ban", "v7", "removal", "small ban", "v7"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
