package cli

import (
	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
)

func (a *app) keysResealCommand() *cobra.Command {
	f := applyFlags{ApplyRequest: api.ApplyRequest{Reseal: true, LiveOnly: true}}
	cmd := a.jsonFlag(&cobra.Command{
		Use:   "reseal",
		Short: "Sign the live configuration with the current key (requires an operator token)",
		Long: `Sign the live configuration with the control plane's current key and publish it as a new version.

Pending edits stay unpublished, and problems in them do not block this command. Run it after you
change the signing key and before you remove the old public key from the nodes.`,
		Example: "  gdn keys reseal --wait",
		Args:    args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if f.Rollout, err = f.how.options(cmd); err != nil {
				return err
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			return a.publish(cmd.Context(), c, f, nil)
		},
	})
	cmd.Flags().StringVarP(&f.Message, "message", "m", "reseal", "record `TEXT` in the history")
	f.how.add(cmd)
	a.verboseFlag(cmd)
	return cmd
}
