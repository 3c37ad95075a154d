package servercmd

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
)

func (a *Commands) MigrateCommand() *cobra.Command {
	var email, workspace, data string
	var tokenOnly, undo, yes bool
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "migrate",
		Short: "Create or upgrade the database schema",
		Long: `Create the database schema or upgrade it to this build's version. It is safe to run repeatedly.
It refuses to change the schema while an older control plane is running.

On a new database, add --bootstrap-operator EMAIL --workspace NAME to create the first operator and
workspace. The operator's token is printed only once.

` + cmdutil.EnvDatabaseURL + ` selects the database: sqlite:PATH or postgres://… (default ` + controlhost.DefaultDatabaseURL + `).

With --data, or if neither the variable nor the default database exists, the command acts on this
machine's standalone server. That server copies its database before each migration. --undo returns to
the copy, after listing what that loses. It refuses while a zone or setting needs the newer release.
The sites are served until you install the earlier one. Until then, gdn migrate cancels the undo.`,
		Args: cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if (email == "") != (workspace == "") {
				return cmdutil.Usagef(cmd, "--bootstrap-operator and --workspace must be used together")
			}
			if (email != "" && (undo || data != "")) || (yes && !undo) {
				return cmdutil.Usagef(cmd, "--yes needs --undo, and --bootstrap-operator works with neither --undo nor --data")
			}
			if email == "" { // a first operator needs a new database
				dir, err := a.migratedDir(data, undo)
				if err != nil {
					return err
				}
				if dir != "" {
					return a.migrateStandalone(cmd.Context(), dir, undo, yes)
				}
			}
			url := a.Setting("", cmdutil.EnvDatabaseURL, controlhost.DefaultDatabaseURL)
			if err := controlhost.MigrateAlone(cmd.Context(), url); err != nil {
				return err
			}
			a.Notef("the database's schema is up to date\n")
			if err := failpoint.Hit(failpoint.Migrated); err != nil {
				return err
			}
			if email == "" {
				return nil
			}
			return a.bootstrap(cmd, url, email, workspace, tokenOnly)
		},
	})
	cmd.Flags().StringVar(&email, "bootstrap-operator", "", "create the first operator with this `EMAIL`")
	cmd.Flags().StringVar(&workspace, "workspace", "", "the first workspace's `NAME`")
	cmd.Flags().BoolVar(&tokenOnly, "token-only", false, "print only the first operator's token, for use with --token-file")
	cmd.Flags().StringVar(&data, "data", "", "act on the standalone server in `DIR`")
	cmd.Flags().BoolVar(&undo, "undo", false, "return a standalone server to the copy from before its last migration")
	cmd.Flags().BoolVar(&yes, "yes", false, "with --undo, drop the listed changes without asking")
	return cmd
}

func (a *Commands) bootstrap(cmd *cobra.Command, url, email, workspace string, tokenOnly bool) (err error) {
	db, err := store.Open(cmd.Context(), url)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	made, err := access.Bootstrap(cmd.Context(), db, time.Now(), email, workspace)
	switch {
	case errors.Is(err, model.ErrExists):
		return cmdutil.Hint(err, "an operator already exists; ask them to run gdn token create NAME --user EMAIL, or run gdn user recover EMAIL")
	case err != nil:
		return err
	}
	if a.JSON {
		return a.PrintJSON(struct {
			Email       string `json:"email"`
			Workspace   string `json:"workspace"`
			WorkspaceID string `json:"workspace_id"`
			Token       string `json:"token"`
		}{made.User.Email, made.Workspace.Name, made.Workspace.ID, made.Token.Secret})
	}
	if tokenOnly {
		a.Printf("%s\n", made.Token.Secret)
		return nil
	}
	a.Printf("operator %s in workspace %s\n\n  %s=%s\n\nThe token is shown once and is not stored.\n",
		made.User.Email, made.Workspace.Name, cmdutil.EnvToken, made.Token.Secret)
	return nil
}
