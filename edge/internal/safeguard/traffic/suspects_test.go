package traffic

import (
	"net/http"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/internal/protocol/problem"
)

func TestNarrowChangesDoNotDisplaceTheSuspect(t *testing.T) {
	changes := []*symptoms{nil, {rules: []string{"custom rule 1"}}, {timeouts: true}, {rules: []string{"custom rule 2"}}, {timeouts: true}}
	earlier := new(followUp)
	for i, narrow := range changes {
		f := &followUp{change: swap{Swap: problem.Swap{To: uint64(i)}, at: time.Unix(int64(i), 0), narrow: narrow}}
		f.streaks = map[streakKey]*streak{{}: {changes: []swap{f.change}, tested: true}}
		f.inherit(earlier)
		earlier = f
	}
	s := earlier.streaks[streakKey{}]
	for want, failure := range map[uint64]run{
		0: {status: http.StatusInternalServerError},
		1: {status: http.StatusForbidden, byRule: true, cause: "custom rule 1"},
		4: {status: http.StatusGatewayTimeout},
	} {
		s.run = failure
		if got := s.suspects(""); len(got) != 1 || got[0].To != want {
			t.Errorf("status %d has the suspects %+v, want change %d", failure.status, got, want)
		}
	}
}
