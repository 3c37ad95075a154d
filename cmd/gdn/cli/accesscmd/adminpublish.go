package accesscmd

import (
	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

func (a *Commands) adminPublishCommand() *cobra.Command {
	return a.JSONFlag(&cobra.Command{
		Use:   "admin-publish WORKSPACE [on|off]",
		Short: "Show or set whether a workspace's admins can publish",
		Long: `Show or set whether a workspace's admins can publish its zones. It is off by default.

Admins publish only by the safe path, and see nothing of other workspaces. Turning it off revokes
their waiting changes.`,
		Args: cmdutil.Args(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 && args[1] != "on" && args[1] != "off" {
				return cmdutil.Usagef(cmd, "the setting must be on or off, got %q", args[1])
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			var setting *client.AdminPublish
			if len(args) == 1 {
				setting, err = c.AdminPublish(cmd.Context(), args[0])
			} else {
				setting, err = c.PutAdminPublish(cmd.Context(), args[0], client.AdminPublish{Enabled: args[1] == "on"})
			}
			if err != nil {
				return err
			}
			if a.JSON {
				return a.PrintJSON(setting)
			}
			a.Printf("admin_publish: %s\n", map[bool]string{true: "on", false: "off"}[setting.Enabled])
			return nil
		},
	})
}
