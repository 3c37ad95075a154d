package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/console"
	"github.com/guardyn-edge/guardyn/control"
)

// Environment variables of the web console.
const (
	envConsole          = "GUARDYN_CONSOLE"
	envConsoleURL       = "GUARDYN_CONSOLE_URL"
	envOIDCIssuer       = "GUARDYN_OIDC_ISSUER"
	envOIDCClientID     = "GUARDYN_OIDC_CLIENT_ID"
	envOIDCClientSecret = "GUARDYN_OIDC_CLIENT_SECRET"
	envOIDCScopes       = "GUARDYN_OIDC_SCOPES"
	envOIDCGroupsClaim  = "GUARDYN_OIDC_GROUPS_CLAIM"
	envOIDCRoles        = "GUARDYN_OIDC_ROLES"
	envOIDCTrustEmail   = "GUARDYN_OIDC_TRUST_EMAIL"
	envOIDCRequired     = "GUARDYN_OIDC_REQUIRED"
)

func (a *app) consoleCommand() *cobra.Command {
	cmd := a.apiCommand("console", "Print a one-time link that signs in to the web console", 0, func(ctx context.Context, c *api.Client, _ []string) error {
		link, err := c.ConsoleLink(ctx)
		if e, ok := errors.AsType[*api.Error](err); ok && e.NothingHere() {
			return hint(errors.New("the control plane offers no web console for this token"), "use a user's token, or upgrade the control plane")
		}
		if err != nil {
			return err
		}
		link.URL = a.browserURL(link.URL)
		if a.json {
			return a.printJSON(link)
		}
		a.printf("%s\n", link.URL)
		a.notef("Open this link in a browser. It works once, until %s.\n", moment(link.ExpiresAt))
		return nil
	})
	cmd.Long = `Print a one-time link that signs in to the web console. The link is valid for ten minutes. The
session has the rights of your token, and ends after 12 hours or when the token is revoked.`
	return a.jsonFlag(cmd)
}

func (a *app) consoleConfig() (c console.Config, err error) {
	for _, name := range []string{envConsole, envOIDCTrustEmail, envOIDCRequired} {
		if v := a.Getenv(name); v != "" && v != "on" && v != "off" {
			return c, fmt.Errorf("%s must be on or off, got %q", name, v)
		}
	}
	c = console.Config{Disabled: a.Getenv(envConsole) == "off", URL: a.Getenv(envConsoleURL), OIDC: console.OIDCConfig{
		Issuer: a.Getenv(envOIDCIssuer), ClientID: a.Getenv(envOIDCClientID), ClientSecret: a.Getenv(envOIDCClientSecret),
		Scopes: splitList(a.Getenv(envOIDCScopes)), GroupsClaim: a.Getenv(envOIDCGroupsClaim), TrustEmail: a.Getenv(envOIDCTrustEmail) == "on",
		Required: a.Getenv(envOIDCRequired) == "on",
	}}
	if c.OIDC.Roles, err = control.ParseGroupRoles(a.Getenv(envOIDCRoles)); err != nil {
		return c, fmt.Errorf("%s: %w", envOIDCRoles, err)
	}
	c.Resolvers, err = a.aliasResolvers("")
	return c, err
}
