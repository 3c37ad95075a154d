package accesscmd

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

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

func (a *Commands) MemberCommand() *cobra.Command {
	list := a.JSONFlag(a.APICommand("list", "List the workspace's members", 0,
		func(ctx context.Context, c *client.Client, args []string) error {
			all, err := cmdutil.Collect(ctx, 0, c.Members)
			if err != nil {
				return err
			}
			t := &cmdutil.Table{Head: []string{"EMAIL", "ROLE", "PASSKEYS", "SESSIONS", "LINKS", "SIGNED IN"}}
			for _, m := range all {
				t.Row(m.Email, m.Role, strconv.Itoa(m.Passkeys), strconv.Itoa(m.Sessions), strconv.Itoa(m.Links), cmdutil.Moment(m.SignedInAt))
			}
			return a.PrintTable(t, all)
		}))
	set := a.APICommand("set EMAIL {viewer|editor|admin}", "Add or invite a member, or change their role", 2,
		func(ctx context.Context, c *client.Client, args []string) error {
			_, lookupErr := c.Member(ctx, args[0])
			m, err := c.SetMember(ctx, args[0], args[1])
			if err != nil {
				return err
			}
			if m.Invited {
				a.Printf("invited %s as %s; they can accept in the web console or with gdn invitation accept\n", args[0], args[1])
				a.offerLink(ctx, c, (*client.Client).InviteMember, "member", m.Email)
				return nil
			}
			a.Printf("%s is now %s\n", args[0], args[1])
			if cmdutil.RefusalOf(lookupErr).Status == http.StatusNotFound {
				a.offerLink(ctx, c, (*client.Client).InviteMember, "member", m.Email)
			}
			return nil
		})
	set.Aliases = []string{"add"}
	token := a.newTokenCommand("token EMAIL NAME", "Create a token for a member and print it once", 2,
		func(ctx context.Context, c *client.Client, args []string, t client.NewMemberToken) (*client.CreatedToken, error) {
			created, err := c.CreateMemberToken(ctx, args[0], t)
			if e := cmdutil.RefusalOf(err); e.Status == http.StatusNotFound && !e.NothingHere() {
				err = cmdutil.Hint(err, "check the address with gdn member list, or first add it with %s", remedy.Line("member", "set", args[0], "ROLE"))
			}
			return created, err
		})
	remove := a.APICommand("rm EMAIL", "Remove a member and revoke their tokens for the workspace", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			return a.removeIssuer(ctx, c, args[0], func() error {
				return a.Confirm(c.RemoveMember(ctx, args[0]), "removed member %s", args[0])
			})
		})
	return cmdutil.Group("member", "Manage the workspace's members (admins)", list, set, a.memberInviteCommand(), a.memberLinkCommand(), token, remove)
}

func (a *Commands) userShowCommand() *cobra.Command {
	return a.JSONFlag(a.APICommand("show EMAIL", "Show a user and their role in each workspace", 1, a.showUser))
}

func (a *Commands) showUser(ctx context.Context, c *client.Client, args []string) error {
	for u, err := range client.All(ctx, c.Users) {
		if err != nil {
			return err
		}
		if !strings.EqualFold(u.Email, args[0]) && u.ID != args[0] {
			continue
		}
		roles, err := cmdutil.Collect(ctx, 0, func(ctx context.Context, o client.PageOptions) (*client.Page[client.Membership], error) {
			return c.Memberships(ctx, u.Email, o)
		})
		if err != nil {
			return err
		}
		workspaces, err := cmdutil.Collect(ctx, 0, c.Workspaces)
		if err != nil {
			return err
		}
		t := &cmdutil.Table{Head: []string{"user", u.Email}}
		t.Row("id", u.ID)
		t.Row("created", cmdutil.Moment(u.CreatedAt))
		t.Row("operator", cmdutil.Yes(u.Operator))
		for _, w := range workspaces {
			if i := slices.IndexFunc(roles, func(m client.Membership) bool { return m.Workspace == w.ID }); i >= 0 {
				t.Row("role", roles[i].Role+" in "+w.Name)
			}
		}
		return a.PrintTable(t, struct {
			client.User
			Memberships []client.Membership `json:"memberships"`
		}{u, roles})
	}
	return cmdutil.Hint(cmdutil.NotFoundError("there is no user "+args[0]), "gdn user list shows the existing users")
}

func (a *Commands) userSetCommand() (cmd *cobra.Command) {
	var operator bool
	cmd = a.APICommand("set EMAIL --operator={true|false}", "Grant or remove operator rights", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			if !cmd.Flags().Changed("operator") {
				return cmdutil.Usagef(cmd, "%s needs --operator=true or --operator=false", cmd.CommandPath())
			}
			update := func(result string) error {
				_, err := c.UpdateUser(ctx, args[0], client.UserPatch{Operator: &operator})
				return a.Confirm(err, "%s is %s", args[0], result)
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

func (a *Commands) userRemoveCommand() *cobra.Command {
	return a.APICommand("rm EMAIL", "Delete a user with their roles and tokens", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			return a.removeIssuer(ctx, c, args[0], func() error {
				return a.Confirm(c.DeleteUser(ctx, args[0]), "removed user %s; their tokens no longer work", args[0])
			})
		})
}

func (a *Commands) userRecoverCommand() *cobra.Command {
	return a.JSONFlag(&cobra.Command{
		Use:   "recover EMAIL",
		Short: "Issue an operator token directly from the database",
		Long: `Make a new or existing user an operator and print a token for them. Use this when no operator
token is left. The command needs no token, only access to the database in ` + cmdutil.EnvDatabaseURL + `.

The token is valid for 24 hours and belongs to no workspace. Use it to create a lasting one with
gdn token create NAME --workspace WORKSPACE. The audit log records the recovery.`,
		Args: cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			db, err := store.Open(cmd.Context(), a.Setting("", cmdutil.EnvDatabaseURL, controlhost.DefaultDatabaseURL))
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, db.Close()) }()
			from, _ := os.Hostname()
			if account, err := user.Current(); err == nil {
				from = account.Username + "@" + from
			}
			t, err := access.RecoverOperator(cmd.Context(), db, time.Now(), args[0], from)
			if err != nil {
				return err
			}
			a.Notef("this token expires at %s; create a lasting one with gdn token create NAME --workspace WORKSPACE\n", cmdutil.Moment(t.ExpiresAt))
			return a.printToken(&client.CreatedToken{
				Token: client.Token{ID: t.ID, Name: t.Name, CreatedAt: t.CreatedAt, ExpiresAt: t.ExpiresAt}, Secret: t.Secret,
			})
		},
	})
}

func (a *Commands) workspaceSetCommand() (cmd *cobra.Command) {
	var patch client.WorkspacePatch
	cmd = a.APICommand("set NAME", "Rename a workspace or change its plan", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			if patch == (client.WorkspacePatch{}) {
				return cmdutil.Usagef(cmd, "%s needs --name or --plan", cmd.CommandPath())
			}
			w, err := c.UpdateWorkspace(ctx, args[0], patch)
			if err == nil {
				a.Printf("workspace %s has plan %s\n", w.Name, w.Plan)
			}
			return err
		})
	cmd.Flags().Func("name", "the new `NAME`", func(s string) error { patch.Name = &s; return nil })
	cmd.Flags().Func("plan", "workspace `PLAN` that sets the quotas", func(s string) error { patch.Plan = &s; return nil })
	return cmd
}

func (a *Commands) workspaceRemoveCommand() *cobra.Command {
	var zones bool
	cmd := a.APICommand("rm NAME", "Delete a workspace with its roles and tokens", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			return a.Confirm(c.DeleteWorkspace(ctx, args[0], zones), "removed workspace %s", args[0])
		})
	cmd.Flags().BoolVar(&zones, "delete-zones", false, "also delete its zones; nodes serve them until the next apply")
	return cmd
}
