package fleet

import (
	"slices"
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

func TestLongAllowListsAreNotCompared(t *testing.T) {
	fleet := nodeproto.AllowLists{Files: []string{"/srv/www", "/var/www"}}
	for entries, want := range map[int][]string{1: {"/var/www"}, 1000: nil} {
		own := nodeproto.ReportAllowLists(nil, slices.Repeat([]string{"/srv"}, entries))
		if got := notAllowed(fleet, own); !slices.Equal(got, want) {
			t.Errorf("with %d entries: got %q, want %q", entries, got, want)
		}
	}
}
