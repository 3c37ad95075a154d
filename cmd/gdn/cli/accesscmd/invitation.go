package accesscmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

func (a *Commands) InvitationCommand() *cobra.Command {
	var sent bool
	list := a.JSONFlag(a.APICommand("list", "List your invitations to other workspaces", 0,
		func(ctx context.Context, c *client.Client, _ []string) error {
			page := c.Invitations
			if sent {
				page = c.SentInvitations
			}
			all, err := cmdutil.Collect(ctx, 0, page)
			if err != nil {
				return err
			}
			if len(all) == 0 && !sent && !a.JSON {
				fmt.Fprintln(a.Stderr, "you have no invitations; use --sent to list those that the workspace has sent")
			}
			t := &cmdutil.Table{Head: []string{"WORKSPACE", "EMAIL", "ROLE", "INVITED", "BY"}}
			for _, v := range all {
				t.Row(v.Workspace, v.Email, v.Role, cmdutil.Moment(v.InvitedAt), v.InvitedBy)
			}
			return a.PrintTable(t, all)
		}))
	list.Flags().BoolVar(&sent, "sent", false, "list the workspace's pending invitations instead (admins)")
	accept := a.APICommand("accept WORKSPACE", "Become a member of a workspace that invited you", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			v, err := c.AcceptInvitation(ctx, args[0])
			if err != nil {
				return err
			}
			return a.Confirm(nil, "%s is now %s in %s", v.Email, v.Role, v.Workspace)
		})
	decline := a.APICommand("decline WORKSPACE", "Decline an invitation", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			return a.Confirm(c.DeclineInvitation(ctx, args[0]), "declined the invitation to %s", args[0])
		})
	withdraw := a.APICommand("withdraw EMAIL", "Withdraw a pending invitation of the workspace (admins)", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			_, lookupErr := c.Member(ctx, args[0])
			err := a.Confirm(c.WithdrawInvitation(ctx, args[0]), "withdrew the invitation of %s", args[0])
			if err == nil && lookupErr == nil {
				a.Notef("they already had its role, which is removed too\n")
			}
			return err
		})
	code := a.APICommand("code EMAIL", "Print a code that accepts an invitation in the web console, like the link of gdn member invite (admins)", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			v, err := c.CreateInvitationCode(ctx, args[0])
			if err != nil {
				return err
			}
			return a.Confirm(nil, "%s", v.Code)
		})
	return cmdutil.Group("invitation", "Answer or withdraw invitations to workspaces", list, accept, decline, code, withdraw)
}
