package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/inspect/describe"
)

// createLink is Client.CreateUserLink or Client.CreateMemberLink.
type createLink func(c *api.Client, ctx context.Context, email string) (*client.ConsoleLink, error)

const signInLinkHelp = `The link works once, within seven days, and replaces the person's previous link. Using it removes
their passkeys and ends the sessions that began with those, so it also recovers an account.`

func (a *app) userLinkCommand() *cobra.Command {
	cmd := a.linkCommand("Print a one-time link that signs a user in to the web console", (*api.Client).CreateUserLink)
	cmd.Long = cmd.Short + ".\n\n" + signInLinkHelp
	return cmd
}

func (a *app) memberLinkCommand() *cobra.Command {
	cmd := a.linkCommand("Print a one-time link that signs a member in to the web console", (*api.Client).CreateMemberLink)
	cmd.Long = cmd.Short + ".\n\n" + signInLinkHelp + `

An admin's link opens only this workspace. For a member who has access elsewhere, an operator must
run gdn user link.`
	return cmd
}

func (a *app) linkCommand(short string, create createLink) *cobra.Command {
	return a.jsonFlag(a.apiCommand("link EMAIL", short, 1, func(ctx context.Context, c *api.Client, args []string) error {
		link, err := create(c, ctx, args[0])
		if err != nil {
			return err
		}
		link.URL = describe.PasskeyURL(a.browserURL(link.URL))
		if a.json {
			return a.printJSON(link)
		}
		a.printf("%s\n", link.URL)
		a.notef("Send this link to %s. It works once, until %s.\n", args[0], moment(link.ExpiresAt))
		return nil
	}))
}

// offerLink follows the addition of a person. It prints their link only on a terminal, because a
// pipeline's log must not gain a credential. command is the parent of the link command.
func (a *app) offerLink(ctx context.Context, c *api.Client, create createLink, command, email string) {
	if !a.StderrIsTerminal {
		a.notef("for a link that signs them in to the web console, run gdn %s link %s\n", command, email)
		return
	}
	link, err := create(c, ctx, email)
	if err != nil {
		a.notef("warning: could not create a sign-in link: %s\n", err.Error())
		return
	}
	a.notef("Send them this link to the web console. It works once, until %s.\n  %s\n", moment(link.ExpiresAt), describe.PasskeyURL(a.browserURL(link.URL)))
}

// browserURL replaces a standalone server's temporary port, which suits neither a browser nor an SSH
// tunnel.
func (a *app) browserURL(link string) string {
	t, err := a.target()
	if err != nil || t.endpoint.ListenerURL == "" {
		return link
	}
	if path, ok := strings.CutPrefix(link, t.URL+"/"); ok {
		return t.endpoint.ListenerURL + "/" + path
	}
	return link
}
