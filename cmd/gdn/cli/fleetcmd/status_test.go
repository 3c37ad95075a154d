package fleetcmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

func TestStatusSummarisesManyZones(t *testing.T) {
	zones := &client.ZoneStates{Counts: map[string]int{"live": 4999, "pending": 1}}
	for i := range 1000 {
		zones.Items = append(zones.Items, client.ZoneState{Name: fmt.Sprintf("z%d.example", i), State: "live", Health: client.Health{State: "unknown"}})
	}
	zones.Items[0].State = "pending"
	zones.Items[1].RuntimeProblems = 1
	var out strings.Builder
	a := &Commands{Publisher: &publishcmd.Publisher{Invocation: &cmdutil.Invocation{Env: cmdutil.Env{Stdout: &out}}}}
	a.printZoneStates(zones, false)
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 3 || !strings.Contains(lines[1], "z1.example") || !strings.Contains(lines[2], "other zones: 4998 live") {
		t.Errorf("got %d lines:\n%.1000s", len(lines), &out)
	}
}

func TestStatusGivesTheFixOfANodeProblem(t *testing.T) {
	fix := client.Remedy(problem.VersionRejected.Offer(remedy.Target{}, remedy.Rights{}))
	rejected := client.Problem{Code: "version_rejected", Message: "with its fix", Cause: "1 of 2 nodes rejected it", Remedy: &fix}
	s := &client.ConfigStatus{NotServed: &client.NotServed{Problems: []client.Problem{rejected}}, Problems: new(client.RuntimeProblems)}
	got := strings.Join((&publishcmd.Publisher{Invocation: &cmdutil.Invocation{}}).FindingLines(nodeFindings(s)[0], 2), "\n")
	if want := "! 1 of 2 nodes rejected it\n  fix: " + fix.Text + " (ask an operator)"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
