package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// problemsAfterChange limits the problems that follow the result of a change.
const problemsAfterChange = 10

// printProblems prints up to limit runtime problems. It prints nothing if list is nil or empty.
func printProblems(printf func(string, ...any), list *client.RuntimeProblems, limit int) {
	if list == nil || len(list.Items) == 0 {
		return
	}
	total := len(list.Items) + list.Omitted
	printf("\n%s:\n", count(total, "problem"))
	shown := list.Items[:min(len(list.Items), limit)]
	for _, p := range shown {
		seen := fmt.Sprintf("on %d of %s", p.Nodes, count(list.Nodes, "node"))
		if len(p.NodeNames) > 0 {
			seen += " (" + firstNames(p.NodeNames) + ")"
		}
		if !p.Since.IsZero() {
			seen += " since " + moment(p.Since)
		}
		if len(p.Hosts) > 0 {
			seen = "affects " + firstNames(p.Hosts) + " " + seen
		}
		lines := []string{fmt.Sprintf("  ! %s: %s: %s [%s]", p.Zone, p.Object, p.Cause, p.Code), "    " + seen}
		if p.Detail != "" {
			lines = append(lines, "    error: "+p.Detail)
		}
		for _, line := range append(lines, "    fix: "+p.Fix) {
			printf("%s\n", safetext.Terminal(line))
		}
	}
	if more := total - len(shown); more > 0 {
		printf("  and %d more; see gdn status --zone ZONE\n", more)
	}
}

// warnProblems prints the runtime problems of some zones, or of all that the caller may see. The
// change is live in any case, so an error only causes a note.
func (a *app) warnProblems(ctx context.Context, read func(context.Context) (*client.RuntimeProblems, error), zones []string) {
	list, err := read(ctx)
	if e := refusalOf(err); err != nil {
		if !e.NothingHere() { // an older control plane has no such route
			a.notef("could not check whether the published zones work: %s\n", safetext.Terminal(err.Error()))
		}
		return
	}
	if len(zones) > 0 {
		list.Items = slices.DeleteFunc(list.Items, func(p client.RuntimeProblem) bool { return !slices.Contains(zones, p.Zone) })
		list.Omitted = 0
	}
	printProblems(a.notef, list, problemsAfterChange)
}

// ownProblems reads the runtime problems of the caller's workspace.
func ownProblems(c *api.Client) func(context.Context) (*client.RuntimeProblems, error) {
	return func(ctx context.Context) (*client.RuntimeProblems, error) { return c.Problems(ctx, "") }
}
