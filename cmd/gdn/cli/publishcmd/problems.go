package publishcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/controlplane/result"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// ProblemsAfterChange limits the problems that follow the result of a change.
const ProblemsAfterChange = 10

// PrintProblems prints up to limit runtime problems. It prints nothing if list is nil or empty.
func (a *Publisher) PrintProblems(printf func(string, ...any), list *client.RuntimeProblems, limit int) {
	if list == nil || len(list.Items) == 0 {
		return
	}
	var all []describe.Finding
	for _, p := range list.Items {
		all = append(all, describe.RuntimeFinding(p))
	}
	printf("\n")
	a.PrintWithFixes(printf, all, list, limit)
}

// PrintWithFixes prints up to limit findings, each with its fix. list has the counts of nodes.
func (a *Publisher) PrintWithFixes(printf func(string, ...any), all []describe.Finding, list *client.RuntimeProblems, limit int) {
	groups := groupFindings(all)
	more := len(all) + list.Omitted
	for _, group := range groups[:min(len(groups), limit)] {
		for _, line := range a.FindingLines(group[0], list.Nodes) {
			printf("%s\n", safetext.Terminal(line))
		}
		var others []string
		for _, f := range group[1:] {
			others = append(others, f.Zone)
		}
		if others != nil {
			printf("  the same applies to %s\n", safetext.Terminal(plural.FirstNames(others, WaitNames)))
		}
		more -= len(group)
	}
	if more > 0 {
		printf("and %s; gdn status --zone ZONE shows those of a zone\n", cmdutil.Count(more, "more problem"))
	}
}

// groupFindings joins the problems of delegations that have the same cause. One dead name server gives
// each of its zones such a problem.
func groupFindings(all []describe.Finding) (groups [][]describe.Finding) {
	type fault struct{ code, cause string }
	index := map[fault]int{}
	for _, f := range all {
		if p := f.Runtime; p != nil && isSeenFromOutside(p) && f.Related == nil {
			if i, seen := index[fault{p.Code, p.Cause}]; seen {
				groups[i] = append(groups[i], f)
				continue
			}
			index[fault{p.Code, p.Cause}] = len(groups)
		}
		groups = append(groups, []describe.Finding{f})
	}
	return groups
}

func isSeenFromOutside(p *client.RuntimeProblem) bool {
	return problem.Code(p.Code).Declaration().Outside
}

func (a *Publisher) FindingLines(f describe.Finding, nodes int) []string {
	mark := "! "
	if f.Severity == problem.Warning {
		mark = "warning: "
	}
	lines := []string{mark + f.Title()}
	if p := f.Runtime; p != nil {
		seen := fmt.Sprintf("  on %d of %s", p.Nodes, cmdutil.Count(nodes, "node"))
		if isSeenFromOutside(p) {
			seen = "  found by the periodic check of the delegation"
		}
		if len(p.NodeNames) > 0 {
			seen += " (" + plural.FirstNames(p.NodeNames, WaitNames) + ")"
		}
		if !p.Since.IsZero() {
			seen += " since " + cmdutil.Moment(p.Since)
		}
		lines = append(lines, seen)
		if p.Detail != "" {
			lines = append(lines, "  error: "+p.Detail)
		}
	}
	lines = append(lines, a.fixLines(f.Fix)...)
	for _, w := range f.Ways {
		lines = append(lines, "  "+a.wordWay(w))
	}
	for _, related := range f.Related {
		lines = append(lines, "  "+related.Summary)
		lines = append(lines, a.fixLines(related.Fix)...)
	}
	return lines
}

func (a *Publisher) fixLines(fix remedy.Offer) (lines []string) {
	if fix.Text != "" {
		lines = append(lines, "  fix: "+fix.Sentence())
	}
	for _, command := range fix.Commands {
		lines = append(lines, "    "+a.ForThisTarget(command))
	}
	return lines
}

// warnProblems prints what nodes report after a publication: their problems, and the overlaps of releases
// that began with its version. It is about some zones, or about all that the caller may see. The change
// is live in any case, so an error only causes a note.
func (a *Publisher) warnProblems(ctx context.Context, c *client.Client, read func(context.Context) (*client.RuntimeProblems, error), zones []string, res liveResult) {
	hasResult := res.change != nil && res.change.Result != nil
	if hasResult && len(zones) > 0 && !a.Verbose {
		a.warnProblemsOf(ctx, c, res.change.ID)
		return
	}
	list, err := read(ctx)
	if e := cmdutil.RefusalOf(err); err != nil {
		if !e.NothingHere() { // the route is hidden from an operator without a role
			a.noteUnknownProblems(err)
		}
		return
	}
	if len(zones) > 0 {
		list.Items = slices.DeleteFunc(list.Items, func(p client.RuntimeProblem) bool { return !slices.Contains(zones, p.Zone) })
		list.Omitted = 0
	}
	for _, o := range list.Overlaps {
		isConcerned := len(zones) == 0 || slices.Contains(zones, o.Zone)
		if isConcerned && o.Version == res.version {
			a.Notef("  %s\n", a.words(result.Overlap(o)))
		}
	}
	a.PrintProblems(a.Notef, list, ProblemsAfterChange)
}

// warnProblemsOf is warnProblems for the hosts that one change can affect, which its result covers.
func (a *Publisher) warnProblemsOf(ctx context.Context, c *client.Client, id string) {
	ch, err := c.Change(ctx, id)
	if err != nil {
		a.noteUnknownProblems(err)
		return
	}
	list := &client.RuntimeProblems{Nodes: ch.Nodes}
	for _, s := range ch.Result {
		switch {
		case s.Problem != nil:
			list.Items = append(list.Items, *s.Problem)
			list.Nodes = max(list.Nodes, s.Problem.Nodes) // a held node reports too
		case s.Code == client.CodeReleaseOverlap:
			a.Notef("  %s\n", a.words(s))
		case isReportOfNodes(s):
			a.Notef("note: %s\n", a.words(s))
		}
	}
	a.PrintProblems(a.Notef, list, ProblemsAfterChange)
}

func (a *Publisher) noteUnknownProblems(err error) {
	a.Notef("could not check whether the published zones work: %s\n", safetext.Terminal(err.Error()))
}

// WarnOfSilentNodes says that some nodes have no contact, if so, because their problems are unknown.
func (a *Publisher) WarnOfSilentNodes(ctx context.Context, c *client.Client, list *client.RuntimeProblems) {
	if list.Silent == 0 {
		return
	}
	me, err := c.Whoami(ctx)
	reader := remedy.Rights{Operator: err == nil && me.Operator}
	a.PrintWithFixes(a.Notef, SilentNodes(list, reader), new(client.RuntimeProblems), 1)
}

// ownProblems reads the runtime problems of the caller's workspace.
func ownProblems(c *client.Client) func(context.Context) (*client.RuntimeProblems, error) {
	return func(ctx context.Context) (*client.RuntimeProblems, error) { return c.Problems(ctx, "") }
}

// WarnDuplicated warns about nodes whose token is used by several processes.
func (a *Publisher) WarnDuplicated(nodes []client.Node) {
	for _, n := range nodes {
		if n.Duplicated {
			a.Notef("warning: several processes use the token of node %s, and only the last to report is shown; "+
				"give each its own with gdn node add, then restart them all\n", n.Name)
		}
	}
}

// SilentNodes returns the finding about nodes without contact, if there are any.
func SilentNodes(p *client.RuntimeProblems, reader remedy.Rights) []describe.Finding {
	if p.Silent == 0 {
		return nil
	}
	f := describe.Finding{
		Severity: problem.NodeSilent.Declaration().Severity,
		Summary:  fmt.Sprintf("no contact with %d of %s", p.Silent, cmdutil.Count(p.Silent+p.Nodes, "node")),
		Fix:      problem.NodeSilent.Offer(remedy.Target{}, reader),
	}
	if p.Nodes == 0 {
		f.Severity = problem.Failing
		f.Summary += ", so nothing is known to be served"
	}
	return []describe.Finding{f}
}
