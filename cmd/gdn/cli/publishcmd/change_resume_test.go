package publishcmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

func TestResumeCountsDynamicUpdates(t *testing.T) {
	var out strings.Builder
	a := &Publisher{Invocation: &cmdutil.Invocation{Env: cmdutil.Env{Stdout: &out}}}
	waiting := slices.Repeat([]client.Change{{Author: "tsig:dhcp", Zones: []string{"example.com"}}}, 200)
	err := a.printWaiting(t.Context(), nil, waiting)
	const want = "Resuming publishes 200 waiting changes:\n  200 dynamic updates by tsig:dhcp in example.com\n"
	if err != nil || out.String() != want {
		t.Errorf("got %q, %v", &out, err)
	}
}
