package zonecmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
)

// claimCommands returns the commands of gdn zone that concern who owns a name.
func (a *Commands) claimCommands() []*cobra.Command {
	var workspace string
	// change returns a command whose report has a verb for the name and one for the workspace.
	change := func(use, short string, n int, report string, do func(context.Context, *client.Client, []string) (*client.Claim, error)) *cobra.Command {
		return a.JSONFlag(a.APICommand(use, short, n, func(ctx context.Context, c *client.Client, args []string) error {
			claim, err := do(ctx, c, args)
			if err != nil {
				return err
			}
			if a.JSON {
				return a.PrintJSON(claim)
			}
			a.Printf(report+"\n", claim.Name, claim.Workspace)
			return nil
		}))
	}
	const verified = "zone %s is verified for workspace %s"
	prove := change("prove ZONE", "Verify a zone with a TXT record at the domain's current DNS provider", 1, verified,
		func(ctx context.Context, c *client.Client, args []string) (*client.Claim, error) {
			return c.ProveZone(ctx, args[0])
		})
	prove.Long = prove.Short + ".\n\nThe control plane looks the record up once. If it is missing, the error gives its name and text.\n" +
		"You can remove the record afterwards."
	approve := change("approve ZONE", "Verify a tenant's zone without a proof (operator)", 1, verified,
		func(ctx context.Context, c *client.Client, args []string) (*client.Claim, error) {
			return c.ApproveZone(ctx, args[0], client.Approval{Workspace: workspace})
		})
	transfer := change("transfer ZONE WORKSPACE", "Move a zone and its history to another workspace (operator)", 2, "zone %s belongs to workspace %s",
		func(ctx context.Context, c *client.Client, args []string) (*client.Claim, error) {
			return c.TransferZone(ctx, args[0], client.Transfer{From: workspace, To: args[1]})
		})
	transfer.Example = "  gdn zone transfer example.com payments"
	for _, cmd := range []*cobra.Command{approve, transfer} {
		cmd.Flags().StringVar(&workspace, "workspace", "", "the zone's current `WORKSPACE`, if several have a zone of this name")
	}
	release := change("release NAME", "End the reservation of a deleted zone's name", 1, "%s is no longer reserved for workspace %s",
		func(ctx context.Context, c *client.Client, args []string) (*client.Claim, error) {
			return c.ReleaseName(ctx, args[0])
		})
	list := a.JSONFlag(a.APICommand("claims", "List unverified zones and the reserved names of deleted ones", 0,
		func(ctx context.Context, c *client.Client, _ []string) error {
			claims, err := cmdutil.Collect(ctx, 0, c.Claims)
			if err != nil {
				return err
			}
			t := &cmdutil.Table{Head: []string{"NAME", "WORKSPACE", "STATE", "SINCE", "PROOF"}}
			for _, c := range claims {
				proof := "-"
				if c.Proof != nil {
					proof = publishcmd.ProofRecord(c.Proof)
				}
				t.Row(c.Name, c.Workspace, c.State, cmdutil.Moment(c.Since), proof)
			}
			return a.PrintTable(t, claims)
		}))
	return []*cobra.Command{list, prove, approve, release, transfer}
}
