package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
)

func (a *app) consentCommand() *cobra.Command {
	add := a.jsonFlag(a.apiCommand("add NAME WORKSPACE", "Let another workspace have zones at and below NAME", 2,
		func(ctx context.Context, c *api.Client, args []string) error {
			granted, err := c.GrantConsent(ctx, args[0], client.NewConsent{Workspace: args[1]})
			if err == nil && a.json {
				return a.printJSON(granted)
			}
			if err == nil {
				a.printf("workspace %s may have zones at and below %s while %s has NS records for them\n",
					granted.Workspace, granted.Name, granted.Parent)
			}
			return err
		}))
	add.Example = "  gdn zone consent add corp.example.com payments"
	list := a.jsonFlag(a.apiCommand("list", "List the consents that the workspace has given or received", 0,
		func(ctx context.Context, c *api.Client, _ []string) error {
			consents, err := collect(ctx, 0, c.Consents)
			if err != nil {
				return err
			}
			t := &table{head: []string{"NAME", "PARENT", "WORKSPACE", "GIVEN"}}
			for _, c := range consents {
				t.row(c.Name, c.Parent, c.Workspace, moment(c.GrantedAt))
			}
			return a.printTable(t, consents)
		}))
	remove := a.jsonFlag(a.apiCommand("rm NAME", "Withdraw consent, so that an apply removes other workspaces' zones at and below NAME", 1,
		func(ctx context.Context, c *api.Client, args []string) error {
			w, err := c.WithdrawConsent(ctx, args[0])
			if err == nil && a.json {
				return a.printJSON(w)
			}
			if err == nil && len(w.Zones) > 0 {
				a.printf("withdrew consent for %s; published zones are served until an operator runs gdn apply --accept-disruption\n", strings.Join(w.Zones, ", "))
				return nil
			}
			return a.confirm(err, "withdrew consent for %s, which no zone used", args[0])
		}))
	return group("consent", "Manage which workspaces may have zones below yours", add, list, remove)
}
