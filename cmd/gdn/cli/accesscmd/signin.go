package accesscmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
)

// createLink is a method of the client that issues an invitation or a recovery link.
type createLink func(c *client.Client, ctx context.Context, email string) (*client.ConsoleLink, error)

const (
	recoveryHelp = `The link works once, within seven days, and replaces the person's previous one. Using it removes
their passkeys and ends the sessions that began with those.`
	invitationHelp = `The link works once, within seven days, and replaces the person's previous one. They accept with a
new passkey or one that they have. It removes nothing.`
)

func (a *Commands) userLinkCommand() *cobra.Command {
	return a.linkCommand("link", "Print a one-time link that recovers a user's account", recoveryHelp, (*client.Client).CreateUserLink)
}

func (a *Commands) memberLinkCommand() *cobra.Command {
	return a.linkCommand("link", "Print a one-time link that recovers a member's account", recoveryHelp+`

An admin's link opens only this workspace. For a member who has access elsewhere, or in a workspace
that requires review, an operator must run gdn user link.`, (*client.Client).CreateMemberLink)
}

func (a *Commands) userInviteCommand() *cobra.Command {
	return a.linkCommand("invite", "Print a one-time link that opens all of a user's roles in the web console", invitationHelp, (*client.Client).InviteUser)
}

func (a *Commands) memberInviteCommand() *cobra.Command {
	return a.linkCommand("invite", "Print a one-time link that opens this workspace in the web console", invitationHelp, (*client.Client).InviteMember)
}

func (a *Commands) linkCommand(name, short, help string, create createLink) *cobra.Command {
	cmd := a.JSONFlag(a.APICommand(name+" EMAIL", short, 1, func(ctx context.Context, c *client.Client, args []string) error {
		link, err := create(c, ctx, args[0])
		if err != nil {
			return err
		}
		link.URL = describe.PasskeyURL(a.BrowserURL(link.URL))
		if a.JSON {
			return a.PrintJSON(link)
		}
		a.Printf("%s\n", link.URL)
		a.Notef("Send this link to %s. It works once, until %s.\n", args[0], cmdutil.Moment(link.ExpiresAt))
		return nil
	}))
	cmd.Long = short + ".\n\n" + help
	return cmd
}

// offerLink follows the addition of a person. It prints their link only on a terminal, because a
// pipeline's log must not gain a credential. command is the parent of the invite command.
func (a *Commands) offerLink(ctx context.Context, c *client.Client, create createLink, command, email string) {
	if !a.StderrIsTerminal {
		a.Notef("for a link that signs them in to the web console, run gdn %s invite %s\n", command, email)
		return
	}
	link, err := create(c, ctx, email)
	if code := cmdutil.RefusalOf(err).Code; code == "sso_required" || code == "signed_up" {
		return
	}
	if err != nil {
		a.Notef("warning: could not create an invitation: %s\n", err.Error())
		return
	}
	a.Notef("Send them this link to the web console. It works once, until %s.\n  %s\n", cmdutil.Moment(link.ExpiresAt), describe.PasskeyURL(a.BrowserURL(link.URL)))
}

// offerInvitation follows an operator's grant. A passkey from an admin's link does not gain it unasked,
// because that admin may hold the passkey.
func (a *Commands) offerInvitation(ctx context.Context, c *client.Client, email string) {
	if account, err := c.Account(ctx, email); err == nil && account.AwaitsInvitation() {
		a.Notef("their passkey came from a workspace's admin, so it gains this access once they accept an invitation\n")
		a.offerLink(ctx, c, (*client.Client).InviteUser, "user", email)
	}
}
