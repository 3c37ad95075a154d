package publishcmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

func TestDeadNameServerIsListedOnce(t *testing.T) {
	list := &client.RuntimeProblems{Nodes: 2}
	for i, server := range []string{"ns1", "ns2", "ns1", "ns1"} {
		name, cause := fmt.Sprintf("z%d.example", i), server+" did not respond"
		list.Items = append(list.Items, client.RuntimeProblem{
			Zone: name, Code: string(problem.PartlyDelegated), Cause: cause, Nodes: 2,
			Severity: string(problem.Failing), Summary: name + ": " + cause, Remedy: &client.Remedy{},
		})
	}
	var out strings.Builder
	a := &Publisher{Invocation: &cmdutil.Invocation{Env: cmdutil.Env{Stdout: &out}}}
	a.PrintProblems(a.Printf, list, 2)
	for text, want := range map[string]int{"ns1 did": 1, "ns2 did": 1, "z3.example": 1, "2 nodes": 0, "more problem": 0} {
		if got := strings.Count(out.String(), text); got != want {
			t.Errorf("%q appears %d times, want %d:\n%s", text, got, want, &out)
		}
	}
}
