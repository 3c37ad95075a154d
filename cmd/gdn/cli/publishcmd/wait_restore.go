package publishcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// A restored database gives out its numbers again. If the backup ends at v165, nodes may serve a lost
// v166 while an apply publishes another v166. This file keeps results from confusing the two.

// nodesInHistory lists the nodes for a wait. A node whose activation is not in the database's history
// gets generation 0, so that it counts as behind.
func nodesInHistory(ctx context.Context, c *client.Client, p published) ([]client.Node, error) {
	nodes, err := cmdutil.Collect(ctx, 0, c.Nodes)
	if err != nil {
		return nil, err
	}
	// Such a node has p and awaits a later publication, or it is in an earlier epoch.
	inDoubt := func(n client.Node) bool {
		return n.Generation >= p.generation && n.GenerationsBehind != nil && *n.GenerationsBehind > 0
	}
	var live uint64
	if slices.ContainsFunc(nodes, inDoubt) {
		status, err := c.Config(ctx)
		if err != nil {
			return nil, err
		}
		if status.Live != nil {
			live = status.Live.Generation
		}
	}
	for i, n := range nodes {
		earlierEpoch := inDoubt(n) && n.Generation >= live
		if earlierEpoch || n.Ahead != nil {
			nodes[i].Generation = 0
		}
	}
	return nodes, nil
}

// refuseLostVersions fails if nodes keep a version that the database lacks, which no wait would change.
func refuseLostVersions(nodes []client.Node, p published, ro *client.Rollout) error {
	var ahead []string
	for _, n := range nodes {
		if n.Ahead != nil && n.Ahead.Proven {
			ahead = append(ahead, n.Name)
		}
	}
	if ahead == nil {
		return nil
	}
	return &servedError{
		message: fmt.Sprintf("version %d is published, but these nodes keep a version that the database has lost: %s", p.version, plural.FirstNames(ahead, WaitNames)),
		hint:    "repeat the recovery: run gdn recover --bump-epoch and apply again, or gdn recover --adopt to keep their version",
		code:    "nodes_behind", rollout: ro,
	}
}

// unreportedNodes names the nodes whose served version is known only from the backup.
func unreportedNodes(ctx context.Context, c *client.Client) (names []string) {
	for n, err := range client.All(ctx, c.Nodes) {
		if err != nil || n.Ahead != nil { // a node that is known to be ahead has reported
			continue
		}
		fromBackup := n.Version != 0 && n.GenerationsBehind == nil
		if fromBackup || describe.Presence(n) == nodeproto.Unheard {
			names = append(names, n.Name)
		}
	}
	return names
}

func (a *Publisher) warnOfUnreported(nodes []string) {
	if nodes != nil {
		a.Notef("warning: these nodes have not reported since the restore, and may serve a lost version: %s; "+
			"if gdn node list shows one as AHEAD, repeat the recovery\n", plural.FirstNames(nodes, WaitNames))
	}
}
