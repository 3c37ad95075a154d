package fleetcmd

import (
	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
)

func (a *Commands) keysResealCommand() *cobra.Command {
	f := publishcmd.ApplyFlags{ApplyRequest: client.ApplyRequest{Reseal: true, LiveOnly: true}}
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "reseal",
		Short: "Sign the live configuration with the current key (requires an operator token)",
		Long: `Sign the live configuration with the control plane's current key and publish it as a new version.

Pending edits stay unpublished, and problems in them do not block this command. Run it after you
change the signing key and before you remove the old public key from the nodes.`,
		Example: "  gdn keys reseal --wait",
		Args:    cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if f.Rollout, err = f.How.Options(cmd); err != nil {
				return err
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			return a.Publish(cmd.Context(), c, f, nil)
		},
	})
	cmd.Flags().StringVarP(&f.Message, "message", "m", "reseal", "record `TEXT` in the history")
	f.How.Add(cmd)
	a.VerboseFlag(cmd)
	return cmd
}
