package fleetcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
)

func (a *Commands) verifyHistoryCommand() *cobra.Command {
	cmd := a.JSONFlag(a.APICommand("verify", "Check the stored versions for damage", 0, func(ctx context.Context, c *client.Client, _ []string) error {
		res, err := c.VerifyHistory(ctx)
		if err != nil {
			return err
		}
		if a.JSON {
			if err := a.PrintJSON(res); err != nil || len(res.Damaged) == 0 {
				return err
			}
			return publishcmd.ExitCode(cmdutil.ExitError)
		}
		for _, d := range res.Damaged {
			a.Printf("! %s\n", d.Message)
		}
		if len(res.Damaged) > 0 {
			return cmdutil.Hint(fmt.Errorf("found damage in %d of %s", len(res.Damaged), cmdutil.Count(res.Versions, "version")), "also check the database's storage")
		}
		a.Printf("✓ checked %s and %s; none is damaged\n", cmdutil.Count(res.Versions, "version"), cmdutil.Count(res.Signatures, "signature"))
		return nil
	}))
	cmd.Long = `Check the stored content of every retained version, and the newest signatures.

The exit code is 1 if a version is damaged. The command changes nothing.`
	return cmd
}
