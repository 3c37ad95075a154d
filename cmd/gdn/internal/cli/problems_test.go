package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/protocol/problem"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
)

func TestCommandOfEveryDeclaredFixParses(t *testing.T) {
	target := remedy.Target{
		Zone: "example.com", Workspace: "Shop", Host: "www.example.com", Name: "name", Pool: "app", Rule: "custom rule 1",
		Site: []string{"www.example.com", "--path", "/api"}, Backend: []string{"--origin", "URL"}, Parts: []string{"www"},
	}
	checked := map[string]bool{}
	for _, d := range problem.Declarations() {
		for _, fix := range d.Fixes {
			offer := remedy.Choose([]remedy.Fix{fix}, target, remedy.Rights{Edit: true, Publish: true, Operator: true})
			if fix.Command != "" && offer.Commands == nil {
				t.Errorf("%s: %s has an unknown variable", d.Code, fix.Command)
			}
			for _, command := range offer.Commands {
				if checked[command] {
					continue
				}
				checked[command] = true
				if err := parseCommand(strings.ReplaceAll(command, "DURATION", "5s")); err != nil {
					t.Errorf("%s: %s: %v", d.Code, command, err)
				}
			}
		}
	}
}

func parseCommand(line string) error {
	cmd, rest, err := (&app{}).root().Find(strings.Fields(line)[1:])
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(rest); err != nil {
		return err
	}
	if cmd.HasSubCommands() {
		return fmt.Errorf("%s is only a group", cmd.CommandPath())
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}

func TestStatusSummarisesManyZones(t *testing.T) {
	zones := &api.ZoneStates{Counts: map[string]int{"live": 4999, "pending": 1}}
	for i := range 1000 {
		zones.Items = append(zones.Items, api.ZoneState{Name: fmt.Sprintf("z%d.example", i), State: "live", Health: client.Health{State: "unknown"}})
	}
	zones.Items[0].State = "pending"
	zones.Items[1].RuntimeProblems = 1
	var out strings.Builder
	a := &app{Env: Env{Stdout: &out}}
	a.printZoneStates(zones, false)
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 3 || !strings.Contains(lines[1], "z1.example") || !strings.Contains(lines[2], "other zones: 4998 live") {
		t.Errorf("got %d lines:\n%.1000s", len(lines), &out)
	}
}

func TestStatusGivesTheFixOfANodeProblem(t *testing.T) {
	fix := client.Remedy(problem.VersionRejected.Offer(remedy.Target{}, remedy.Rights{}))
	rejected := api.Problem{Code: "version_rejected", Message: "with its fix", Cause: "1 of 2 nodes rejected it", Remedy: &fix}
	s := &api.ConfigStatus{NotServed: &api.NotServed{Problems: []api.Problem{rejected}}, Problems: new(client.RuntimeProblems)}
	got := strings.Join(new(app).findingLines(nodeFindings(s)[0], 2), "\n")
	if want := "! 1 of 2 nodes rejected it\n  fix: " + fix.Text + " (ask an operator)"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestDeadNameServerIsListedOnce(t *testing.T) {
	list := &client.RuntimeProblems{Nodes: 2}
	for i, server := range []string{"ns1", "ns2", "ns1", "ns1"} {
		list.Items = append(list.Items, client.RuntimeProblem{
			Zone: fmt.Sprintf("z%d.example", i), Code: string(problem.PartlyDelegated), Cause: server + " did not respond", Nodes: 2,
		})
	}
	var out strings.Builder
	a := &app{Env: Env{Stdout: &out}}
	a.printProblems(a.printf, list, 2)
	for text, want := range map[string]int{"ns1 did": 1, "ns2 did": 1, "z3.example": 1, "2 nodes": 0, "more problem": 0} {
		if got := strings.Count(out.String(), text); got != want {
			t.Errorf("%q appears %d times, want %d:\n%s", text, got, want, &out)
		}
	}
}
