package accesscmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

func (a *Commands) WorkspaceCommand() *cobra.Command {
	show := func(ws ...client.Workspace) *cmdutil.Table {
		t := &cmdutil.Table{Head: []string{"NAME", "PLAN", "ID", "CREATED"}}
		for _, w := range ws {
			t.Row(w.Name, w.Plan, w.ID, cmdutil.Moment(w.CreatedAt))
		}
		return t
	}
	var plan string
	create := a.JSONFlag(&cobra.Command{
		Use:   "create NAME",
		Short: "Create a workspace",
		Args:  cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			w, err := c.CreateWorkspace(cmd.Context(), client.NewWorkspace{Name: args[0], Plan: plan})
			if err != nil {
				return err
			}
			if a.JSON {
				return a.PrintJSON(w)
			}
			a.Printf("created workspace %s (%s)\n", w.Name, w.ID)
			return nil
		},
	})
	create.Flags().StringVar(&plan, "plan", "standard", "workspace `PLAN` that sets the quotas")
	list := a.JSONFlag(&cobra.Command{
		Use:   "list",
		Short: "List workspaces",
		Args:  cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			all, err := cmdutil.Collect(cmd.Context(), 0, c.Workspaces)
			if err != nil {
				return err
			}
			return a.PrintTable(show(all...), all)
		},
	})
	one := a.JSONFlag(&cobra.Command{
		Use:   "show NAME",
		Short: "Show a workspace by its name or id",
		Args:  cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			for w, err := range client.All(cmd.Context(), c.Workspaces) {
				if err != nil {
					return err
				}
				if w.Name == args[0] || w.ID == args[0] {
					return a.PrintTable(show(w), w)
				}
			}
			return cmdutil.Hint(fmt.Errorf("there is no workspace %s", args[0]), "gdn workspace list shows the existing workspaces")
		},
	})
	return cmdutil.Group("workspace", "Manage workspaces and their quotas", list, create, one,
		a.workspaceSetCommand(), a.workspaceRemoveCommand(), a.workspacePlanCommand(), a.quotaCommand(), a.autoPublishCommand(),
		a.adminPublishCommand())
}

func (a *Commands) UserCommand() *cobra.Command {
	list := a.JSONFlag(&cobra.Command{
		Use:   "list",
		Short: "List users",
		Args:  cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			all, err := cmdutil.Collect(cmd.Context(), 0, c.Users)
			if err != nil {
				return err
			}
			t := &cmdutil.Table{Head: []string{"EMAIL", "OPERATOR", "ID", "CREATED"}}
			for _, u := range all {
				operator := ""
				if u.Operator {
					operator = "yes"
				}
				t.Row(u.Email, operator, u.ID, cmdutil.Moment(u.CreatedAt))
			}
			return a.PrintTable(t, all)
		},
	})
	var operator bool
	create := a.JSONFlag(&cobra.Command{
		Use:   "create EMAIL",
		Short: "Create a user",
		Args:  cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			u, err := c.CreateUser(cmd.Context(), client.NewUser{Email: args[0], Operator: operator})
			if err != nil {
				return err
			}
			if a.JSON {
				return a.PrintJSON(u)
			}
			a.Printf("created user %s (%s)\n", u.Email, u.ID)
			a.offerLink(cmd.Context(), c, (*client.Client).InviteUser, "user", u.Email)
			return nil
		},
	})
	create.Flags().BoolVar(&operator, "operator", false, "allow the user to publish and administer the platform")
	grant := &cobra.Command{
		Use:   "grant EMAIL WORKSPACE {viewer|editor|admin|none}",
		Short: "Set or remove a user's role in a workspace",
		Args:  cmdutil.Args(3, 3),
		RunE: func(cmd *cobra.Command, args []string) error {
			role := args[2]
			switch role {
			case "viewer", "editor", "admin":
			case "none":
				role = ""
			default:
				return cmdutil.Usagef(cmd, "role %q: want viewer, editor, admin or none", role)
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			set := func() error {
				err := c.SetMembership(cmd.Context(), args[0], client.Membership{Workspace: args[1], Role: role})
				if role == "" {
					return a.Confirm(err, "%s now has no role in %s", args[0], args[1])
				}
				return a.Confirm(err, "%s is now %s in %s", args[0], args[2], args[1])
			}
			if role == "" {
				return a.removeIssuer(cmd.Context(), c, args[0], set)
			}
			if err := set(); err != nil {
				return err
			}
			a.offerInvitation(cmd.Context(), c, args[0])
			return nil
		},
	}
	return cmdutil.Group("user", "Manage users and their roles (requires an operator token)", list, create, grant, a.userInviteCommand(), a.userLinkCommand(),
		a.userShowCommand(), a.userSetCommand(), a.userRemoveCommand(), a.userRecoverCommand())
}
