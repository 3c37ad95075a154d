package fleetcmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

func (a *Commands) NodeCommand() *cobra.Command {
	list := a.JSONFlag(&cobra.Command{
		Use:   "list",
		Short: "List nodes and the version each one serves",
		Long: `List nodes and the version each one serves.

  BEHIND              versions that the node has missed; 0 if it is up to date, also after a rollback
  GENERATIONS BEHIND  activations behind the live one; 0 means up to date. AHEAD means this database
                      never published the node's version: the database was restored from a backup,
                      or the node used another control plane
  FRESHNESS           STALE if the node has not proved for three hours that it serves the live version
                      and UNREACHABLE if it has been silent for over 70 seconds
  COHORT              whether the node takes part in trials and coordinated rollouts
  PRESENCE            present, or why publications continue without the node

The --json output also lists the keys that each node trusts.`,
		Args: cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			nodes, err := cmdutil.Collect(cmd.Context(), 0, c.Nodes)
			if err != nil {
				return err
			}
			t := &cmdutil.Table{Head: nodeColumns}
			for _, n := range nodes {
				t.Row(nodeCells(n)...)
			}
			if err := a.PrintTable(t, nodes); err != nil {
				return err
			}
			a.warnAhead(nodes)
			a.WarnDuplicated(nodes)
			return nil
		},
	})
	remove := &cobra.Command{
		Use:   "rm NAME",
		Short: "Delete a node and revoke its token",
		Args:  cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			if err := a.confirmLastNode(cmd.Context(), c, args[0]); err != nil {
				return err
			}
			if err := c.DeleteNode(cmd.Context(), args[0]); err != nil {
				return err
			}
			a.Printf("removed node %s; its token no longer works\n", args[0])
			a.Notef("note: it can still serve what it has stored; stop it, and delete its state directory or its pod's volume claim\n")
			return nil
		},
	}
	drain := a.cohortCommand("drain", "Remove a node from the cohort so that rollouts do not wait for it",
		`Remove a node from the cohort so that rollouts do not wait for it. The node keeps serving traffic
and still picks up each live version.

Safe changes skip an absent node without this. Draining aborts a vote in which the node takes part,
but the node finishes a trial in progress.`, (*client.Client).DrainNode)
	undrain := a.cohortCommand("undrain", "Add a node to the cohort so that it votes in rollouts",
		`Add a node to the cohort so that it votes in the next rollout.

This aborts a vote that needs the whole cohort. A trial in progress continues without the node.`, (*client.Client).UndrainNode)
	return cmdutil.Group("node", "Manage edge nodes (requires an operator token)", a.nodeAddCommand(), list, a.nodeShowCommand(), a.nodeLabelCommand(), drain, undrain, remove,
		a.Server.NodeHoldCommand(), a.Server.NodeReleaseCommand())
}

// cohortCommand changes whether a node belongs to the cohort.
func (a *Commands) cohortCommand(verb, short, long string, change func(*client.Client, context.Context, string) (*client.Node, error)) *cobra.Command {
	return a.JSONFlag(&cobra.Command{
		Use:   verb + " NAME",
		Short: short,
		Long:  long,
		Args:  cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			n, err := change(c, cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if a.JSON {
				return a.PrintJSON(n)
			}
			if n.Cohort {
				a.Printf("node %s is in the cohort: rollouts wait for it\n", n.Name)
			} else {
				a.Printf("node %s is out of the cohort: rollouts do not wait for it\n", n.Name)
			}
			return nil
		},
	})
}

// warnAhead warns about nodes that serve an activation missing from the database.
func (a *Commands) warnAhead(nodes []client.Node) {
	var names []string
	proven := false
	for _, n := range nodes {
		if n.Ahead != nil {
			names = append(names, n.Name)
			proven = proven || n.Ahead.Proven
		}
	}
	switch {
	case proven:
		a.Notef("warning: these nodes have a newer configuration than the database: %s; "+
			"publishing is blocked until you run gdn recover --bump-epoch, or --adopt to keep that configuration\n", strings.Join(names, ", "))
	case names != nil:
		a.Notef("warning: these nodes report a newer configuration than the database: %s; "+
			"they sent no proof that this control plane signed it, so check whether they used another control plane, "+
			"or whether the restored backup is older than a key rotation\n",
			strings.Join(names, ", "))
	}
}
