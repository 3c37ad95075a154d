package fleet

import (
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/problem"
)

func TestLimitThatRefusesClientsComesFirst(t *testing.T) {
	var n NodeReport
	n.Limits = []problem.Reached{{Limit: problem.ConnectionLimit}, {Limit: problem.ZoneTunnelLimit, Refusing: true}}
	got := reachedLimits([]NodeReport{n}, true)
	if len(got) != 2 || got[0].Limit != problem.ZoneTunnelLimit {
		t.Errorf("got %+v, want the limit on tunnels and then that on connections", got)
	}
}
