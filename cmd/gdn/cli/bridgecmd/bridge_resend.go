package bridgecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/bridge/admin"
	"github.com/guardyn-edge/guardyn/bridge/letters"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/text/newline"
)

func (a *Commands) bridgeResendCommand() *cobra.Command {
	var url string
	return bridgeURLFlag(&cobra.Command{
		Use:   "resend FILE",
		Short: "Send the dead letters in a file through their routes again",
		Long: `Send the dead letters in FILE through the routes of a running member, in order and one at a time.
Each route applies its current filter and transform. Use - to read standard input.

FILE is not changed, so running the command twice delivers its letters twice. Letters that were not
delivered are printed on standard output in the same format, and the exit status is then 1.
A retained letter replaces the target's value, even if that is newer.

The admin API's token comes from ` + cmdutil.EnvBridgeToken + ` or --token-file.`,
		Args: cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, name, err := a.ReadText(args[0], letters.MaxFileBytes)
			if err != nil {
				return err
			}
			c, err := a.bridgeClient(url)
			if err != nil {
				return err
			}
			return a.resendLetters(cmd.Context(), c, name, text)
		},
	}, &url)
}

// resendLetters sends each line of text. After an error that is not one letter's own, it only prints
// the remaining ones.
func (a *Commands) resendLetters(ctx context.Context, c *admin.Client, name string, text []byte) error {
	var stopped error
	number, total, delivered := 0, 0, 0
	for line := range bytes.Lines(newline.ToLF(text)) {
		number++
		if line = bytes.TrimSpace(line); len(line) == 0 {
			continue
		}
		total++
		if stopped == nil {
			err := c.Resend(ctx, line)
			switch p, _ := errors.AsType[*admin.Problem](err); {
			case err == nil:
				delivered++
				continue
			case p != nil && p.Code == "undeliverable":
				a.Notef("%s:%d: %s\n", name, number, p.Detail)
			default:
				stopped = bridgeError(err)
			}
		}
		if _, err := fmt.Fprintf(a.Stdout, "%s\n", cmdutil.EscapeJSON(line)); err != nil {
			return fmt.Errorf("print the letter on line %d, after %d were delivered: %w", number, delivered, err)
		}
	}
	a.Notef("delivered %d of %s\n", delivered, cmdutil.Count(total, "dead letter"))
	if stopped == nil && delivered < total {
		return fmt.Errorf("%s: could not deliver %s", name, cmdutil.Count(total-delivered, "dead letter"))
	}
	return stopped
}
