package zonecmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

func (a *Commands) consentCommand() *cobra.Command {
	add := a.JSONFlag(a.APICommand("add NAME WORKSPACE", "Let another workspace have zones at and below NAME", 2,
		func(ctx context.Context, c *client.Client, args []string) error {
			granted, err := c.GrantConsent(ctx, args[0], client.NewConsent{Workspace: args[1]})
			if err == nil && a.JSON {
				return a.PrintJSON(granted)
			}
			if err == nil {
				a.Printf("workspace %s may have zones at and below %s while %s has NS records for them\n",
					granted.Workspace, granted.Name, granted.Parent)
			}
			return err
		}))
	add.Example = "  gdn zone consent add corp.example.com payments"
	list := a.JSONFlag(a.APICommand("list", "List the consents that the workspace has given or received", 0,
		func(ctx context.Context, c *client.Client, _ []string) error {
			consents, err := cmdutil.Collect(ctx, 0, c.Consents)
			if err != nil {
				return err
			}
			t := &cmdutil.Table{Head: []string{"NAME", "PARENT", "WORKSPACE", "GIVEN"}}
			for _, c := range consents {
				t.Row(c.Name, c.Parent, c.Workspace, cmdutil.Moment(c.GrantedAt))
			}
			return a.PrintTable(t, consents)
		}))
	remove := a.JSONFlag(a.APICommand("rm NAME", "Withdraw consent, so that an apply removes other workspaces' zones at and below NAME", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			w, err := c.WithdrawConsent(ctx, args[0])
			if err == nil && a.JSON {
				return a.PrintJSON(w)
			}
			if err == nil && len(w.Zones) > 0 {
				a.Printf("withdrew consent for %s; published zones are served until an operator runs gdn apply --accept-disruption\n", strings.Join(w.Zones, ", "))
				return nil
			}
			return a.Confirm(err, "withdrew consent for %s, which no zone used", args[0])
		}))
	return cmdutil.Group("consent", "Manage which workspaces may have zones below yours", add, list, remove)
}
