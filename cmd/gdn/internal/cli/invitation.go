package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
)

func (a *app) invitationCommand() *cobra.Command {
	var sent bool
	list := a.jsonFlag(a.apiCommand("list", "List your invitations to other workspaces", 0,
		func(ctx context.Context, c *api.Client, _ []string) error {
			page := c.Invitations
			if sent {
				page = c.SentInvitations
			}
			all, err := collect(ctx, 0, page)
			if err != nil {
				return err
			}
			if len(all) == 0 && !sent && !a.json {
				fmt.Fprintln(a.Stderr, "you have no invitations; use --sent to list those that the workspace has sent")
			}
			t := &table{head: []string{"WORKSPACE", "EMAIL", "ROLE", "INVITED", "BY"}}
			for _, v := range all {
				t.row(v.Workspace, v.Email, v.Role, moment(v.InvitedAt), v.InvitedBy)
			}
			return a.printTable(t, all)
		}))
	list.Flags().BoolVar(&sent, "sent", false, "list the workspace's pending invitations instead (admins)")
	accept := a.apiCommand("accept WORKSPACE", "Become a member of a workspace that invited you", 1,
		func(ctx context.Context, c *api.Client, args []string) error {
			v, err := c.AcceptInvitation(ctx, args[0])
			if err != nil {
				return err
			}
			return a.confirm(nil, "%s is now %s in %s", v.Email, v.Role, v.Workspace)
		})
	decline := a.apiCommand("decline WORKSPACE", "Decline an invitation", 1,
		func(ctx context.Context, c *api.Client, args []string) error {
			return a.confirm(c.DeclineInvitation(ctx, args[0]), "declined the invitation to %s", args[0])
		})
	withdraw := a.apiCommand("withdraw EMAIL", "Withdraw a pending invitation of the workspace (admins)", 1,
		func(ctx context.Context, c *api.Client, args []string) error {
			_, lookupErr := c.Member(ctx, args[0])
			err := a.confirm(c.WithdrawInvitation(ctx, args[0]), "withdrew the invitation of %s", args[0])
			if err == nil && lookupErr == nil {
				a.notef("they already had its role, which is removed too\n")
			}
			return err
		})
	code := a.apiCommand("code EMAIL", "Print a code that accepts an invitation in the web console, like the link of gdn member invite (admins)", 1,
		func(ctx context.Context, c *api.Client, args []string) error {
			v, err := c.CreateInvitationCode(ctx, args[0])
			if err != nil {
				return err
			}
			return a.confirm(nil, "%s", v.Code)
		})
	return group("invitation", "Answer or withdraw invitations to workspaces", list, accept, decline, code, withdraw)
}
