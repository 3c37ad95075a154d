package servercmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console"
	"github.com/guardyn-edge/guardyn/controlplane/access"
)

func (a *Commands) ConsoleCommand() *cobra.Command {
	cmd := a.APICommand("console", "Print a one-time link that signs in to the web console", 0, func(ctx context.Context, c *client.Client, _ []string) error {
		link, err := c.ConsoleLink(ctx)
		if e, ok := errors.AsType[*client.Error](err); ok && e.NothingHere() {
			return cmdutil.Hint(errors.New("the control plane offers no web console for this token"), "use a user's token")
		}
		if err != nil {
			return err
		}
		link.URL = a.BrowserURL(link.URL)
		if a.JSON {
			return a.PrintJSON(link)
		}
		a.Printf("%s\n", link.URL)
		a.Notef("Open this link in a browser. It works once, until %s.\n", cmdutil.Moment(link.ExpiresAt))
		return nil
	})
	cmd.Long = `Print a one-time link that signs in to the web console. The link is valid for ten minutes. The
session has the rights of your token, and ends after 12 hours or when the token is revoked.`
	return a.JSONFlag(cmd)
}

func (a *Commands) consoleConfig() (c console.Config, err error) {
	for _, name := range []string{cmdutil.EnvConsole, cmdutil.EnvOIDCTrustEmail, cmdutil.EnvOIDCRequired} {
		if v := a.Getenv(name); v != "" && v != "on" && v != "off" {
			return c, fmt.Errorf("%s must be on or off, got %q", name, v)
		}
	}
	c = console.Config{Disabled: a.Getenv(cmdutil.EnvConsole) == "off", URL: a.Getenv(cmdutil.EnvConsoleURL), OIDC: console.OIDCConfig{
		Issuer: a.Getenv(cmdutil.EnvOIDCIssuer), ClientID: a.Getenv(cmdutil.EnvOIDCClientID), ClientSecret: a.Getenv(cmdutil.EnvOIDCClientSecret),
		Scopes: cmdutil.SplitList(a.Getenv(cmdutil.EnvOIDCScopes)), GroupsClaim: a.Getenv(cmdutil.EnvOIDCGroupsClaim), TrustEmail: a.Getenv(cmdutil.EnvOIDCTrustEmail) == "on",
		Required: a.Getenv(cmdutil.EnvOIDCRequired) == "on",
	}}
	if c.OIDC.Roles, err = access.ParseGroupRoles(a.Getenv(cmdutil.EnvOIDCRoles)); err != nil {
		return c, fmt.Errorf("%s: %w", cmdutil.EnvOIDCRoles, err)
	}
	c.Resolvers, err = a.AliasResolvers("")
	return c, err
}
