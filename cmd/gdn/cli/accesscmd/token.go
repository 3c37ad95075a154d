package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

func (a *Commands) TokenCommand() *cobra.Command {
	var everyone bool
	list := a.JSONFlag(&cobra.Command{
		Use:   "list",
		Short: "List the workspace's tokens",
		Args:  cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			all, err := cmdutil.Collect(cmd.Context(), 0, func(ctx context.Context, o client.PageOptions) (*client.Page[client.Token], error) {
				return c.Tokens(ctx, client.TokenOptions{PageOptions: o, All: everyone})
			})
			if err != nil {
				return err
			}
			t := &cmdutil.Table{Head: []string{"ID", "NAME", "CREATED", "EXPIRES", "REVOKED", "SCOPE", "USER", "ISSUER", "USED"}}
			for _, k := range all {
				t.Row(k.ID, k.Name, cmdutil.Moment(k.CreatedAt), cmdutil.Moment(k.ExpiresAt), cmdutil.Moment(k.RevokedAt), scopeText(k.Scope), k.Email, k.IssuedBy, cmdutil.Moment(k.LastUsedAt))
			}
			return a.PrintTable(t, all)
		},
	})
	list.Flags().BoolVar(&everyone, "all", false, "include the tokens of all workspaces and nodes (requires an operator token)")
	var user, workspace string
	create := a.newTokenCommand("create NAME", "Create a token and print it once", 1,
		func(ctx context.Context, c *client.Client, _ []string, t client.NewMemberToken) (*client.CreatedToken, error) {
			return c.CreateToken(ctx, client.NewToken{Name: t.Name, User: user, Workspace: workspace, ExpiresAt: t.ExpiresAt, Scope: t.Scope})
		})
	create.Example = `  gdn token create cache --allow purge
  gdn token create deploy --zone example.com --allow edit,publish --expires 720h
  gdn token create acme --zone example.com --allow edit,publish --record-name '_acme-challenge.*' --record-type TXT`
	create.Flags().StringVar(&user, "user", "", "`EMAIL` of the user who owns the token (operators)")
	create.Flags().StringVar(&workspace, "workspace", "", "`WORKSPACE` that the token can access (operators)")
	remove := a.APICommand("rm {ID | NAME}", "Revoke a token", 1, func(ctx context.Context, c *client.Client, args []string) error {
		revoke := func(id string) error {
			return a.removeIssuer(ctx, c, id, func() error { return a.Confirm(c.RevokeToken(ctx, id), "revoked token %s", id) })
		}
		err := revoke(args[0])
		if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusNotFound {
			id, err := tokenNamed(ctx, c, args[0], err)
			if err != nil {
				return err
			}
			return revoke(id)
		}
		return err
	})
	return cmdutil.Group("token", "Manage your API tokens or, as an admin, the workspace's", list, create, a.tokenShowCommand(), remove)
}

// tokenNamed returns the ID of the only token that is not revoked and has a name or an ID prefix, or else notFound.
func tokenNamed(ctx context.Context, c *client.Client, name string, notFound error) (string, error) {
	all, err := cmdutil.Collect(ctx, 0, func(ctx context.Context, o client.PageOptions) (*client.Page[client.Token], error) {
		return c.Tokens(ctx, client.TokenOptions{PageOptions: o})
	})
	if err != nil {
		return "", err
	}
	all = slices.DeleteFunc(all, func(k client.Token) bool { return !k.RevokedAt.IsZero() })
	if !slices.ContainsFunc(all, func(k client.Token) bool { return k.Name == name }) {
		id, err := cmdutil.CompleteID("token", name, func() ([]client.Token, error) { return all, nil }, func(k client.Token) string { return k.ID })
		if err != nil || id != name {
			return id, err
		}
	}
	all = slices.DeleteFunc(all, func(k client.Token) bool { return k.Name != name })
	switch len(all) {
	case 0:
		return "", cmdutil.Hint(notFound, "pass the ID or name of a token that gdn token list shows")
	case 1:
		return all[0].ID, nil
	}
	choices := make([]string, len(all))
	for i, k := range all {
		choices[i] = fmt.Sprintf("%s (%s, created %s)", k.ID, k.Email, cmdutil.Moment(k.CreatedAt))
	}
	return "", cmdutil.Hint(fmt.Errorf("%d tokens are named %q", len(all), name), "pass one of these IDs: %s", cmdutil.Join(choices))
}

type tokenIssuer func(context.Context, *client.Client, []string, client.NewMemberToken) (*client.CreatedToken, error)

// newTokenCommand returns a command that creates a token, whose name is the last of n arguments.
func (a *Commands) newTokenCommand(use, short string, n int, issue tokenIssuer) *cobra.Command {
	var (
		expires time.Duration
		scope   client.TokenScope
		cmd     *cobra.Command
	)
	cmd = a.JSONFlag(a.APICommand(use, short, n, func(ctx context.Context, c *client.Client, args []string) error {
		if expires < 0 {
			return cmdutil.Usagef(cmd, "--expires %s: want a positive duration, such as 720h", expires)
		}
		t := client.NewMemberToken{Name: args[n-1]}
		if expires > 0 {
			t.ExpiresAt = time.Now().Add(expires).UTC()
		}
		switch {
		case cmd.Flags().Changed("allow"):
			t.Scope = &scope
		case scope.RecordNames != nil || scope.RecordTypes != nil:
			scope.Actions, t.Scope = []string{"edit"}, &scope
		case scope.Zones != nil:
			t.Scope = &client.TokenScope{Zones: scope.Zones, Actions: []string{"edit", "purge"}}
		}
		k, err := issue(ctx, c, args, t)
		if err != nil {
			return err
		}
		return a.printToken(k)
	}))
	cmd.Flags().Var(cmdutil.DurationFlag(&expires, 0), "expires", "token lifetime, such as 720h (default: never expires)")
	cmd.Flags().StringArrayVar(&scope.Zones, "zone", nil, "limit the token to this `ZONE` (repeatable)")
	cmd.Flags().StringSliceVar(&scope.Actions, "allow", nil,
		"limit the token to these `ACTIONS`: read, edit, purge, plan, publish, republish (default with --zone: edit,purge)")
	cmd.Flags().StringArrayVar(&scope.RecordNames, "record-name", nil,
		"allow changes only to records whose full name matches `PATTERN`, in which * is one or more labels (repeatable)")
	cmd.Flags().StringArrayVar(&scope.RecordTypes, "record-type", nil, "allow changes only to records of this `TYPE` (repeatable)")
	return cmd
}

func (a *Commands) printToken(k *client.CreatedToken) error {
	if a.JSON {
		return a.PrintJSON(struct {
			client.Token
			Secret string `json:"token"`
		}{k.Token, k.Secret})
	}
	a.Printf("token %s (%s)\n\n  %s=%s\n\nThe token is shown once and is not stored.\n", k.Name, k.ID, cmdutil.EnvToken, k.Secret)
	return nil
}

func (a *Commands) tokenShowCommand() *cobra.Command {
	return a.JSONFlag(a.APICommand("show", "Show the user, workspace and scope of the token in use", 0,
		func(ctx context.Context, c *client.Client, _ []string) error {
			me, err := c.Whoami(ctx)
			if err != nil {
				return err
			}
			t := &cmdutil.Table{Head: []string{"ID", "USER", "WORKSPACE", "ROLE", "OPERATOR", "SCOPE"}}
			t.Row(me.TokenID, me.Email, me.WorkspaceName, me.Role, cmdutil.Yes(me.Operator), scopeText(me.Scope))
			return a.PrintTable(t, me)
		}))
}

func scopeText(s *client.TokenScope) string {
	if s == nil {
		return ""
	}
	text := cmp.Or(cmdutil.Join(s.Actions), "nothing") + " on " + cmp.Or(cmdutil.Join(s.Zones), "all zones")
	if len(s.RecordNames)+len(s.RecordTypes) > 0 {
		text += ", only " + cmp.Or(cmdutil.Join(s.RecordTypes), "the") + " records of " + cmp.Or(cmdutil.Join(s.RecordNames), "any name")
	}
	return text
}
