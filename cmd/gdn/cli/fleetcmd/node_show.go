package fleetcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
)

// nodeColumns names the cells of nodeCells.
var nodeColumns = []string{"NAME", "VERSION", "BEHIND", "GENERATIONS BEHIND", "FRESHNESS", "COHORT", "LAST SEEN", "ADDRESS", "BUILD", "PRESENCE", "LAST ERROR"}

func nodeCells(n client.Node) []string {
	version, behind, generations, problem := "", "", "", ""
	if n.VersionsBehind != nil {
		version, behind = "v"+strconv.FormatUint(n.Version, 10), strconv.FormatUint(lagOf(n), 10)
	}
	if n.GenerationsBehind != nil {
		generations = strconv.FormatUint(*n.GenerationsBehind, 10)
	}
	freshness := n.Freshness
	if !describe.Presence(n).InContact() { // its last report is out of date
		freshness = ""
	}
	if n.FreshnessStale {
		freshness = "STALE"
	}
	if n.Unreachable && !n.FreshnessStale {
		freshness = "UNREACHABLE"
	}
	if n.Hold != nil { // it serves no whole version, and its error names the missing edits
		version = fmt.Sprintf("v%d*", n.Hold.Follows.Version)
		behind, generations = "", ""
	}
	if n.Ahead != nil {
		behind, generations = "AHEAD", "AHEAD"
	}
	if n.Ahead != nil && !n.Ahead.Proven { // the version is that of an earlier report
		version = ""
	}
	if n.Ahead != nil && describe.IsHeld(n) { // it has proved a version that it does not serve
		version = ""
	}
	if n.LastError != nil {
		problem = describe.LastError(n)
	}
	return []string{n.Name, version, behind, generations, freshness, cmdutil.Yes(n.Cohort), cmdutil.Moment(n.LastSeen), n.Address, n.Build, describe.PresenceWord(n), problem}
}

// lagOf returns the column BEHIND. The API counts from the newest version, which is not live after a
// rollback or a failed trial.
func lagOf(n client.Node) uint64 {
	if n.GenerationsBehind == nil {
		return *n.VersionsBehind
	}
	return min(max(*n.VersionsBehind, 1), *n.GenerationsBehind)
}

// findNode returns the node with the given name or ID.
func findNode(ctx context.Context, c *client.Client, name string) (client.Node, error) {
	for n, err := range client.All(ctx, c.Nodes) {
		if err != nil || n.Name == name || n.ID == name {
			return n, err
		}
	}
	return client.Node{}, cmdutil.NotFoundError(fmt.Sprintf("node %q does not exist: see gdn node list", name))
}

func (a *Commands) nodeShowCommand() *cobra.Command {
	return a.JSONFlag(a.APICommand("show NAME", "Show a node's state, labels, trusted keys and features", 1, a.showNode))
}

func (a *Commands) showNode(ctx context.Context, c *client.Client, args []string) error {
	n, err := findNode(ctx, c, args[0])
	if err != nil {
		return err
	}
	t := &cmdutil.Table{Head: []string{"node", n.Name}}
	t.Row("id", n.ID)
	t.Row("created", cmdutil.Moment(n.CreatedAt))
	for i, cell := range nodeCells(n)[1:] {
		t.Row(strings.ToLower(nodeColumns[i+1]), cell)
	}
	var labels, keys []string
	for _, key := range slices.Sorted(maps.Keys(n.Labels)) {
		labels = append(labels, key+"="+n.Labels[key])
	}
	for _, id := range n.TrustedKeys {
		keys = append(keys, string(id))
	}
	t.Row("labels", cmdutil.Join(labels))
	t.Row("trusted keys", cmdutil.Join(keys))
	t.Row("features", cmdutil.Join(n.Features))
	if failed := n.FailedHosts; failed != nil {
		for _, h := range failed.Hosts {
			t.Row("not loaded", h.Title()+": "+h.Message)
		}
		if failed.OmittedZones > 0 {
			t.Row("not loaded", "certificates of "+cmdutil.Count(failed.OmittedZones, "more zone"))
		}
	}
	if err := a.PrintTable(t, n); err != nil {
		return err
	}
	a.warnAhead([]client.Node{n})
	a.WarnDuplicated([]client.Node{n})
	return nil
}
