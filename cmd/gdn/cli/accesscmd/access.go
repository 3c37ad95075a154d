// Package accesscmd has the commands for logins, workspaces, users, tokens and the audit log.
package accesscmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
)

// Commands builds and runs the commands of this package.
type Commands struct{ *cmdutil.Invocation }

func (a *Commands) AccessCommand() *cobra.Command {
	list := a.JSONFlag(a.APICommand("list [EMAIL]", "List everything that can act as a person, by default you", 1, a.listAccess))
	list.Args = cmdutil.Args(0, 1)
	end := a.APICommand("end EMAIL ID", "End one of a person's passkeys, sessions, links or tokens", 2,
		func(ctx context.Context, c *client.Client, args []string) error {
			return a.Confirm(c.EndCredential(ctx, args[0], args[1]), "ended credential %s of %s", args[1], args[0])
		})
	return cmdutil.Group("access", "List and end the passkeys, sessions, links and tokens of people", list, end, a.issuedCommand())
}

func (a *Commands) listAccess(ctx context.Context, c *client.Client, args []string) error {
	if len(args) == 0 {
		me, err := c.Whoami(ctx)
		if err != nil {
			return err
		}
		args = []string{me.Email}
	}
	account, err := c.Account(ctx, args[0])
	if err != nil {
		return err
	}
	if err := a.PrintTable(credentialTable(account.Credentials), account); err != nil {
		return err
	}
	if !a.JSON && account.AwaitsInvitation() {
		a.Notef("their passkeys do not open all their roles yet; run gdn member invite %s or gdn user invite %[1]s\n", account.Email)
	}
	return nil
}

func (a *Commands) issuedCommand() *cobra.Command {
	var end bool
	cmd := a.JSONFlag(a.APICommand("issued {EMAIL | TOKEN_ID}", "List or end the credentials that follow from a person or a token", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			request := c.Issued
			if end {
				request = c.EndIssued
			}
			found, err := request(ctx, args[0])
			if err != nil {
				return err
			}
			switch {
			case a.JSON:
			case len(found.Items) == 0:
				return a.Confirm(nil, "nothing that follows from %s works", args[0])
			case end:
				a.Notef("These remain. End your own with gdn access end and a TSIG key with gdn tsig rm, and ask an operator about the others.\n")
			}
			return a.PrintTable(credentialTable(found.Items), found.Items)
		}))
	cmd.Long = cmd.Short + `.

Whoever issues a link or a token sees its secret, and may have kept what came of it. The list also
works after the person was removed or the token revoked. People whose passkeys end need a new
invitation. Where review is required, only an operator can let them in again.`
	cmd.Flags().BoolVar(&end, "end", false, "end them, except the token in use")
	return cmd
}

func credentialTable(all []client.Credential) *cmdutil.Table {
	t := &cmdutil.Table{Head: []string{"ID", "KIND", "NAME", "USER", "ACTS IN", "CREATED", "USED", "EXPIRES", "ORIGIN"}}
	for _, c := range all {
		t.Row(c.ID, c.Kind, c.Name, c.Email, describe.CredentialReach(c), cmdutil.Moment(c.CreatedAt), cmdutil.Moment(c.UsedAt), cmdutil.Moment(c.ExpiresAt),
			describe.CredentialOrigin(c))
	}
	return t
}

// removeIssuer calls remove, which removes a person or revokes a token, and prints the result. It then
// warns of the credentials that they issued and that still work.
func (a *Commands) removeIssuer(ctx context.Context, c *client.Client, issuer string, remove func() error) error {
	before, _ := c.Issued(ctx, issuer) // the removal may end the caller's own access
	if err := remove(); err != nil {
		return err
	}
	left, err := c.Issued(ctx, issuer)
	if err != nil && before != nil {
		left, err = before, nil
	}
	if err != nil {
		if !cmdutil.RefusalOf(err).NothingHere() {
			a.Notef("warning: could not list what they issued; run gdn access issued %s\n", issuer)
		}
		return nil
	}
	if len(left.Items) == 0 {
		return nil
	}
	a.Notef("warning: whoever held that access may also hold these, which still work:\n")
	for _, k := range left.Items {
		name := k.Kind
		if k.Name != "" {
			name += " " + k.Name
		}
		a.Notef("  %s of %s (%s)\n", name, k.Email, describe.CredentialOrigin(k))
	}
	if slices.ContainsFunc(left.Items, func(k client.Credential) bool { return k.CanEnd && (k.Kind == "passkey" || k.Kind == "session") }) {
		a.Notef("ending them locks those people out until they get a new link; where review is required, only an operator can issue one\n")
	}
	if slices.ContainsFunc(left.Items, func(k client.Credential) bool { return k.CanEnd }) {
		a.Notef("to end them, run gdn access issued %s --end\n", issuer)
	}
	return nil
}
