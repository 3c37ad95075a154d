package cli

import (
	"context"
	"errors"
	"net/http"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/controlhost"
	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
	"github.com/guardyn-edge/guardyn/store"
)

func (a *app) memberCommand() *cobra.Command {
	list := a.jsonFlag(a.apiCommand("list", "List the workspace's members", 0,
		func(ctx context.Context, c *api.Client, args []string) error {
			all, err := collect(ctx, 0, c.Members)
			if err != nil {
				return err
			}
			t := &table{head: []string{"EMAIL", "ROLE", "PASSKEYS", "SESSIONS", "LINKS", "SIGNED IN"}}
			for _, m := range all {
				t.row(m.Email, m.Role, strconv.Itoa(m.Passkeys), strconv.Itoa(m.Sessions), strconv.Itoa(m.Links), moment(m.SignedInAt))
			}
			return a.printTable(t, all)
		}))
	set := a.apiCommand("set EMAIL {viewer|editor|admin}", "Add or invite a member, or change their role", 2,
		func(ctx context.Context, c *api.Client, args []string) error {
			_, lookupErr := c.Member(ctx, args[0])
			m, err := c.SetMember(ctx, args[0], args[1])
			if err != nil {
				return err
			}
			if m.Invited {
				a.printf("invited %s as %s; they can accept in the web console or with gdn invitation accept\n", args[0], args[1])
				a.offerLink(ctx, c, (*api.Client).InviteMember, "member", m.Email)
				return nil
			}
			a.printf("%s is now %s\n", args[0], args[1])
			if refusalOf(lookupErr).Status == http.StatusNotFound {
				a.offerLink(ctx, c, (*api.Client).InviteMember, "member", m.Email)
			}
			return nil
		})
	set.Aliases = []string{"add"}
	token := a.newTokenCommand("token EMAIL NAME", "Create a token for a member and print it once", 2,
		func(ctx context.Context, c *api.Client, args []string, t client.NewMemberToken) (*api.CreatedToken, error) {
			created, err := c.CreateMemberToken(ctx, args[0], t)
			if e := refusalOf(err); e.Status == http.StatusNotFound && !e.NothingHere() {
				err = hint(err, "check the address with gdn member list, or first add it with %s", remedy.Line("member", "set", args[0], "ROLE"))
			}
			return created, err
		})
	remove := a.apiCommand("rm EMAIL", "Remove a member and revoke their tokens for the workspace", 1,
		func(ctx context.Context, c *api.Client, args []string) error {
			return a.removeIssuer(ctx, c, args[0], func() error {
				return a.confirm(c.RemoveMember(ctx, args[0]), "removed member %s", args[0])
			})
		})
	return group("member", "Manage the workspace's members (admins)", list, set, a.memberInviteCommand(), a.memberLinkCommand(), token, remove)
}

func (a *app) userShowCommand() *cobra.Command {
	return a.jsonFlag(a.apiCommand("show EMAIL", "Show a user and their role in each workspace", 1, a.showUser))
}

func (a *app) showUser(ctx context.Context, c *api.Client, args []string) error {
	for u, err := range api.All(ctx, c.Users) {
		if err != nil {
			return err
		}
		if !strings.EqualFold(u.Email, args[0]) && u.ID != args[0] {
			continue
		}
		roles, err := collect(ctx, 0, func(ctx context.Context, o api.PageOptions) (*api.Page[api.Membership], error) {
			return c.Memberships(ctx, u.Email, o)
		})
		if err != nil {
			return err
		}
		workspaces, err := collect(ctx, 0, c.Workspaces)
		if err != nil {
			return err
		}
		t := &table{head: []string{"user", u.Email}}
		t.row("id", u.ID)
		t.row("created", moment(u.CreatedAt))
		t.row("operator", yes(u.Operator))
		for _, w := range workspaces {
			if i := slices.IndexFunc(roles, func(m api.Membership) bool { return m.Workspace == w.ID }); i >= 0 {
				t.row("role", roles[i].Role+" in "+w.Name)
			}
		}
		return a.printTable(t, struct {
			api.User
			Memberships []api.Membership `json:"memberships"`
		}{u, roles})
	}
	return hint(notFoundError("there is no user "+args[0]), "gdn user list shows the existing users")
}

func (a *app) userSetCommand() (cmd *cobra.Command) {
	var operator bool
	cmd = a.apiCommand("set EMAIL --operator={true|false}", "Grant or remove operator rights", 1,
		func(ctx context.Context, c *api.Client, args []string) error {
			if !cmd.Flags().Changed("operator") {
				return usagef(cmd, "%s needs --operator=true or --operator=false", cmd.CommandPath())
			}
			update := func(result string) error {
				_, err := c.UpdateUser(ctx, args[0], client.UserPatch{Operator: &operator})
				return a.confirm(err, "%s is %s", args[0], result)
			}
			if !operator {
				return a.removeIssuer(ctx, c, args[0], func() error { return update("not an operator") })
			}
			if err := update("an operator"); err != nil {
				return err
			}
			a.offerInvitation(ctx, c, args[0])
			return nil
		})
	cmd.Flags().BoolVar(&operator, "operator", false, "whether the user can publish and administer the platform")
	return cmd
}

func (a *app) userRemoveCommand() *cobra.Command {
	return a.apiCommand("rm EMAIL", "Delete a user with their roles and tokens", 1,
		func(ctx context.Context, c *api.Client, args []string) error {
			return a.removeIssuer(ctx, c, args[0], func() error {
				return a.confirm(c.DeleteUser(ctx, args[0]), "removed user %s; their tokens no longer work", args[0])
			})
		})
}

func (a *app) userRecoverCommand() *cobra.Command {
	return a.jsonFlag(&cobra.Command{
		Use:   "recover EMAIL",
		Short: "Issue an operator token directly from the database",
		Long: `Make a new or existing user an operator and print a token for them. Use this when no operator
token is left. The command needs no token, only access to the database in ` + envDatabaseURL + `.

The token is valid for 24 hours and belongs to no workspace. Use it to create a lasting one with
gdn token create NAME --workspace WORKSPACE. The audit log records the recovery.`,
		Args: args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			db, err := store.Open(cmd.Context(), a.setting("", envDatabaseURL, controlhost.DefaultDatabaseURL))
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, db.Close()) }()
			from, _ := os.Hostname()
			if account, err := user.Current(); err == nil {
				from = account.Username + "@" + from
			}
			t, err := control.RecoverOperator(cmd.Context(), db, time.Now(), args[0], from)
			if err != nil {
				return err
			}
			a.notef("this token expires at %s; create a lasting one with gdn token create NAME --workspace WORKSPACE\n", moment(t.ExpiresAt))
			return a.printToken(&api.CreatedToken{
				Token: api.Token{ID: t.ID, Name: t.Name, CreatedAt: t.CreatedAt, ExpiresAt: t.ExpiresAt}, Secret: t.Secret,
			})
		},
	})
}

func (a *app) workspaceSetCommand() (cmd *cobra.Command) {
	var patch api.WorkspacePatch
	cmd = a.apiCommand("set NAME", "Rename a workspace or change its plan", 1,
		func(ctx context.Context, c *api.Client, args []string) error {
			if patch == (api.WorkspacePatch{}) {
				return usagef(cmd, "%s needs --name or --plan", cmd.CommandPath())
			}
			w, err := c.UpdateWorkspace(ctx, args[0], patch)
			if err == nil {
				a.printf("workspace %s has plan %s\n", w.Name, w.Plan)
			}
			return err
		})
	cmd.Flags().Func("name", "the new `NAME`", func(s string) error { patch.Name = &s; return nil })
	cmd.Flags().Func("plan", "workspace `PLAN` that sets the quotas", func(s string) error { patch.Plan = &s; return nil })
	return cmd
}

func (a *app) workspaceRemoveCommand() *cobra.Command {
	var zones bool
	cmd := a.apiCommand("rm NAME", "Delete a workspace with its roles and tokens", 1,
		func(ctx context.Context, c *api.Client, args []string) error {
			return a.confirm(c.DeleteWorkspace(ctx, args[0], zones), "removed workspace %s", args[0])
		})
	cmd.Flags().BoolVar(&zones, "delete-zones", false, "also delete its zones; nodes serve them until the next apply")
	return cmd
}
