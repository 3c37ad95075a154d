package bridgecmd

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

func TestBridgeStatusCountsDowngradedMessages(t *testing.T) {
	var s host.Status
	s.Routes = []bridge.RouteStatus{{ID: "r", Delivered: 5, Downgraded: 2}}
	var out strings.Builder
	a := &Commands{Invocation: &cmdutil.Invocation{}}
	a.Stdout = &out
	if err := a.printBridgeStatus(s); err != nil {
		t.Fatal(err)
	}
	const want = "route r has delivered 2 at a lower QoS or without the retain flag, because of the target's limits\n"
	if got := out.String(); !strings.HasSuffix(got, want) {
		t.Errorf("got:\n%s\nwant the line:\n%s", got, want)
	}
}

func TestBridgeStatusCountsUndeliveredMessages(t *testing.T) {
	var s host.Status
	s.Routes = []bridge.RouteStatus{{ID: "healthy", Delivered: 5}, {ID: "typo", Failed: 147, Waiting: 9, Held: 3}}
	var out strings.Builder
	a := &Commands{Invocation: &cmdutil.Invocation{}}
	a.Stdout = &out
	if err := a.printBridgeStatus(s); err != nil {
		t.Fatal(err)
	}
	const want = "route typo has not delivered: 147 failed in the filter, 9 waiting, 3 held until the trial ends\n"
	if got := out.String(); !strings.HasSuffix(got, want) || strings.Contains(got, "route healthy") {
		t.Errorf("got:\n%s\nwant only this route line:\n%s", got, want)
	}
}
