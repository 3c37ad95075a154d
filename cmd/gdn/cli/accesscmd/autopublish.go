package accesscmd

import (
	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

func (a *Commands) autoPublishCommand() *cobra.Command {
	return a.JSONFlag(&cobra.Command{
		Use:   "auto-publish WORKSPACE [MODE]",
		Short: "Show or set a workspace's automatic publishing",
		Long: `Show or set a workspace's override of the cluster's auto_publish setting. MODE is safe, off, or
inherit to follow the cluster.`,
		Args: cmdutil.Args(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			var setting *client.AutoPublish
			if len(args) == 1 {
				setting, err = c.AutoPublish(cmd.Context(), args[0])
			} else {
				setting, err = c.PutAutoPublish(cmd.Context(), args[0], client.AutoPublish{Mode: args[1]})
			}
			if err != nil {
				return err
			}
			if a.JSON {
				return a.PrintJSON(setting)
			}
			a.Printf("auto_publish: %s\n", setting.Mode)
			return nil
		},
	})
}
