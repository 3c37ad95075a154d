package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
)

// claimCommands returns the commands of gdn zone that concern who owns a name.
func (a *app) claimCommands() []*cobra.Command {
	var workspace string
	// change returns a command whose report has a verb for the name and one for the workspace.
	change := func(use, short string, n int, report string, do func(context.Context, *api.Client, []string) (*client.Claim, error)) *cobra.Command {
		return a.jsonFlag(a.apiCommand(use, short, n, func(ctx context.Context, c *api.Client, args []string) error {
			claim, err := do(ctx, c, args)
			if err != nil {
				return err
			}
			if a.json {
				return a.printJSON(claim)
			}
			a.printf(report+"\n", claim.Name, claim.Workspace)
			return nil
		}))
	}
	const verified = "zone %s is verified for workspace %s"
	prove := change("prove ZONE", "Verify a zone with a TXT record at the domain's current DNS provider", 1, verified,
		func(ctx context.Context, c *api.Client, args []string) (*client.Claim, error) {
			return c.ProveZone(ctx, args[0])
		})
	prove.Long = prove.Short + ".\n\nThe control plane looks the record up once. If it is missing, the error gives its name and text.\n" +
		"You can remove the record afterwards."
	approve := change("approve ZONE", "Verify a tenant's zone without a proof (operator)", 1, verified,
		func(ctx context.Context, c *api.Client, args []string) (*client.Claim, error) {
			return c.ApproveZone(ctx, args[0], client.Approval{Workspace: workspace})
		})
	transfer := change("transfer ZONE WORKSPACE", "Move a zone and its history to another workspace (operator)", 2, "zone %s belongs to workspace %s",
		func(ctx context.Context, c *api.Client, args []string) (*client.Claim, error) {
			return c.TransferZone(ctx, args[0], client.Transfer{From: workspace, To: args[1]})
		})
	transfer.Example = "  gdn zone transfer example.com payments"
	for _, cmd := range []*cobra.Command{approve, transfer} {
		cmd.Flags().StringVar(&workspace, "workspace", "", "the zone's current `WORKSPACE`, if several have a zone of this name")
	}
	release := change("release NAME", "End the reservation of a deleted zone's name", 1, "%s is no longer reserved for workspace %s",
		func(ctx context.Context, c *api.Client, args []string) (*client.Claim, error) {
			return c.ReleaseName(ctx, args[0])
		})
	list := a.jsonFlag(a.apiCommand("claims", "List unverified zones and the reserved names of deleted ones", 0,
		func(ctx context.Context, c *api.Client, _ []string) error {
			claims, err := collect(ctx, 0, c.Claims)
			if err != nil {
				return err
			}
			t := &table{head: []string{"NAME", "WORKSPACE", "STATE", "SINCE", "PROOF"}}
			for _, c := range claims {
				proof := "-"
				if c.Proof != nil {
					proof = proofRecord(c.Proof)
				}
				t.row(c.Name, c.Workspace, c.State, moment(c.Since), proof)
			}
			return a.printTable(t, claims)
		}))
	return []*cobra.Command{list, prove, approve, release, transfer}
}

func proofRecord(p *client.Proof) string { return p.Name + ` TXT "` + p.Text + `"` }

// noteUnverified tells the creator of a zone how to verify it, and reports whether that is needed.
// It ignores errors, because gdn status repeats the advice.
func (a *app) noteUnverified(ctx context.Context, c *api.Client, zone string) bool {
	claim, err := c.Claim(ctx, zone)
	if err != nil || claim.Proof == nil {
		return false
	}
	a.notef("the zone is unverified; add this record at the domain's current DNS provider, then run gdn zone prove %s\n  %s\n",
		claim.Name, proofRecord(claim.Proof))
	return true
}
