package zonecmd

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

// maxSecretFile limits what is read. The control plane enforces the smaller limit on a value.
const maxSecretFile = 64 << 10

func (a *Commands) functionSecretCommand() *cobra.Command {
	var file string
	set := a.APICommand("set ZONE FUNCTION NAME", "Set a secret from standard input, without its final newline", 3,
		func(ctx context.Context, c *client.Client, args []string) error {
			data, _, err := a.ReadFile(file, maxSecretFile)
			if err != nil {
				return err
			}
			value, err := secretValue(data)
			if err != nil {
				return err
			}
			err = c.SetFunctionSecret(ctx, args[0], args[1], args[2], value)
			return a.Confirm(err, "%s: function %s has secret %s; %s", args[0], args[1], args[2], a.NotLive(args[0]))
		})
	set.Flags().StringVarP(&file, "file", "f", "-", "read the value from `FILE`")
	list := a.JSONFlag(a.APICommand("list ZONE FUNCTION", "List the names of a function's secrets", 2,
		func(ctx context.Context, c *client.Client, args []string) error {
			page, err := c.FunctionSecrets(ctx, args[0], args[1])
			if err != nil {
				return err
			}
			t := &cmdutil.Table{Head: []string{"NAME"}}
			for _, s := range page.Items {
				t.Row(s.Name)
			}
			return a.PrintTable(t, page.Items)
		}))
	remove := a.APICommand("rm ZONE FUNCTION NAME", "Remove a secret", 3,
		func(ctx context.Context, c *client.Client, args []string) error {
			err := c.DeleteFunctionSecret(ctx, args[0], args[1], args[2])
			return a.Confirm(err, "%s: removed secret %s of function %s; %s", args[0], args[2], args[1], a.NotLive(args[0]))
		})
	return cmdutil.Group("secret", "Manage a function's write-only environment variables", set, list, remove)
}

// secretValue decodes a secret and removes its final newline. Inner line endings are preserved.
func secretValue(data []byte) (string, error) {
	text := textfile.Decode(data)
	if !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 {
		return "", cmdutil.Hint(errors.New("the secret is not valid UTF-8 text"), "save it as UTF-8, or encode a binary value, for example as base64")
	}
	return strings.TrimSuffix(strings.TrimSuffix(string(text), "\n"), "\r"), nil
}
