package zonecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/nameserver"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

func (a *Commands) TSIGCommand() *cobra.Command {
	list := a.JSONFlag(a.APICommand("list ZONE", "List a zone's TSIG keys", 1, func(ctx context.Context, c *client.Client, args []string) error {
		keys, err := c.TSIGKeys(ctx, args[0])
		if err != nil {
			return err
		}
		t := &cmdutil.Table{Head: []string{"NAME", "ALGORITHM", "ALLOWS", "NAMES", "TYPES", "NOTIFY", "EXPIRES"}}
		for _, k := range keys.Items {
			cell := func(values []string) string { return cmp.Or(strings.Join(values, ","), "-") }
			expires := "never"
			if !k.ExpiresAt.IsZero() {
				expires = cmdutil.Moment(k.ExpiresAt)
			}
			t.Row(k.Name, k.Algorithm, cell(k.Allow), cell(k.Names), cell(k.Types), cell(k.Notify), expires)
		}
		return a.PrintTable(t, keys.Items)
	}))
	remove := a.JSONFlag(a.APICommand("rm ZONE NAME", "Revoke a TSIG key", 2, func(ctx context.Context, c *client.Client, args []string) error {
		return a.revokeTSIGKey(ctx, c, args[0], args[1])
	}))
	remove.Long = `Revoke a TSIG key. ZONE can be a list with commas. The key keeps working in other zones that have it.

The updates that it has made stay. gdn change list --zone ZONE lists them for gdn undo.`
	remove.Aliases = []string{"revoke"}
	return cmdutil.Group("tsig", "Manage the keys for zone transfers and dynamic updates", a.tsigAddCommand(), list, remove)
}

func (a *Commands) tsigAddCommand() *cobra.Command {
	var (
		k          client.NewTSIGKey
		expires    time.Duration
		secretFile string
		cmd        *cobra.Command
	)
	cmd = a.JSONFlag(a.APICommand("add ZONE NAME", "Add a TSIG key and print it once", 2, func(ctx context.Context, c *client.Client, args []string) error {
		switch {
		case len(k.Allow) == 0:
			return cmdutil.Usagef(cmd, "pass --allow with transfer, update or both")
		case cmd.Flags().Changed("name") && len(k.Names) == 0:
			return cmdutil.Usagef(cmd, "--name is empty; give a pattern, or omit the flag to allow every name")
		case cmd.Flags().Changed("type") && len(k.Types) == 0:
			return cmdutil.Usagef(cmd, "--type is empty; give a type, or omit the flag to allow every type")
		case expires < 0:
			return cmdutil.Usagef(cmd, "--expires %s: want a positive duration, such as 720h", expires)
		case expires > 0:
			k.ExpiresAt = time.Now().Add(expires).UTC()
		}
		k.Name = args[1]
		if cmd.Flags().Changed("secret-file") {
			secret, algorithm, err := a.readTSIGSecret(secretFile, k.Name)
			if err != nil {
				return err
			}
			contradicted := algorithm != "" && cmd.Flags().Changed("algorithm") && !strings.EqualFold(algorithm, k.Algorithm)
			if contradicted {
				return fmt.Errorf("the key in %s uses %s; omit --algorithm, or use a file with only the secret", secretFile, algorithm)
			}
			k.Secret, k.Algorithm = secret, cmp.Or(algorithm, k.Algorithm)
		}
		return a.addTSIGKey(ctx, c, args[0], k)
	}))
	cmd.Long = `Add a TSIG key to a published zone. It works at once, without an apply.

The output is a key file for nsupdate -k, dig -k and BIND. The secret cannot be read again.

For one key in several zones, give ZONE as a list with commas. To add it to another zone later, or to
keep a key from another server, pass its file with --secret-file.`
	cmd.Example = `  gdn tsig add example.com certbot --allow update --name '_acme-challenge.*' --type TXT
  gdn tsig add example.com,example.net router --allow update --secret-file router.key
  gdn tsig add example.com ns2 --allow transfer --notify 192.0.2.53
  gdn tsig add example.com octodns --allow transfer,update --expires 90d --json`
	flags := cmd.Flags()
	flags.StringSliceVar(&k.Allow, "allow", nil, "`ACTIONS` that the key allows: transfer, update or both")
	flags.StringSliceVar(&k.Names, "name", nil, "limit updates to full names that match `PATTERN`, such as *.dyn.example.com (repeatable)")
	flags.StringSliceVar(&k.Types, "type", nil, "limit updates to records of this `TYPE` (repeatable)")
	flags.StringSliceVar(&k.Notify, "notify", nil, "notify the secondary at `ADDRESS[:PORT]` of changes (operators; repeatable)")
	flags.Var(cmdutil.DurationFlag(&expires, 0), "expires", "key lifetime, such as 720h (default: never expires)")
	flags.StringVar(&k.Algorithm, "algorithm", "hmac-sha256", "`ALGORITHM`: hmac-sha256, hmac-sha384 or hmac-sha512")
	flags.StringVar(&secretFile, "secret-file", "", "use the existing key or base64 secret in `FILE` (- for standard input)")
	return cmd
}

func (a *Commands) readTSIGSecret(path, keyName string) (secret, algorithm string, err error) {
	data, source, err := a.ReadLines(path, maxKeyFile)
	if err != nil {
		return "", "", fmt.Errorf("--secret-file: %w", err)
	}
	secret, algorithm, err = nameserver.ParseSecret(string(data), keyName)
	if err != nil {
		return "", "", fmt.Errorf("TSIG secret in %s: %w", source, err)
	}
	return secret, algorithm, nil
}

// addTSIGKey gives each zone in a list the same key. It prints the key even if only some took it.
func (a *Commands) addTSIGKey(ctx context.Context, c *client.Client, zones string, k client.NewTSIGKey) error {
	res, added, err := changeKeyIn(zones, func(zone string) (*client.TSIGKeyChange, error) {
		res, err := c.AddTSIGKey(ctx, zone, k)
		if err == nil {
			k.Secret = cmp.Or(k.Secret, res.Secret)
		}
		return res, err
	})
	if res == nil {
		return err
	}
	defer a.warnLagging(res, "may still reject the key")
	if err != nil {
		a.Notef("the key was added only to %s; add it to the other zones with --secret-file\n", added)
	}
	switch {
	case a.JSON:
		return cmp.Or(a.PrintJSON(res), err)
	case res.Secret == "":
		a.Printf("added TSIG key %s to %s\n", res.Name, added)
	default:
		a.Printf("# The secret is shown only once.\nkey %q {\n    algorithm %s;\n    secret %q;\n};\n", res.Name, res.Algorithm, res.Secret)
	}
	return err
}

func (a *Commands) revokeTSIGKey(ctx context.Context, c *client.Client, zones, name string) error {
	res, revoked, err := changeKeyIn(zones, func(zone string) (*client.TSIGKeyChange, error) {
		return c.RevokeTSIGKey(ctx, zone, name)
	})
	if res == nil {
		return err
	}
	defer a.warnLagging(res, "may still accept the key for transfers")
	if a.JSON {
		return cmp.Or(a.PrintJSON(res), err)
	}
	a.Printf("revoked TSIG key %s in %s\n", res.Name, revoked)
	return err
}

// changeKeyIn calls change for each zone in a list with commas, also after a failure. It returns the
// first result with the lagging nodes of all, or nil, and the zones in which change succeeded.
func changeKeyIn(list string, change func(zone string) (*client.TSIGKeyChange, error)) (all *client.TSIGKeyChange, changed string, err error) {
	zones := strings.Fields(strings.ReplaceAll(list, ",", " "))
	if len(zones) <= 1 {
		changed = strings.Join(zones, "")
		if all, err = change(changed); err != nil {
			return nil, "", err
		}
		return all, changed, nil
	}
	var done, failed []string
	for _, zone := range zones {
		res, zoneErr := change(zone)
		if zoneErr != nil {
			failed = append(failed, zone+": "+zoneErr.Error())
			continue
		}
		done = append(done, zone)
		all = cmp.Or(all, res)
		all.LaggingNodes = slices.Concat(all.LaggingNodes, res.LaggingNodes)
		slices.Sort(all.LaggingNodes)
		all.LaggingNodes = slices.Compact(all.LaggingNodes)
		all.Lagging = max(all.Lagging, res.Lagging)
		all.Unconfirmed = all.Unconfirmed || res.Unconfirmed
	}
	if failed != nil {
		err = errors.New(strings.Join(failed, "\n"))
	}
	return all, strings.Join(done, ", "), err
}

// warnLagging reports the nodes that lack a change of keys.
func (a *Commands) warnLagging(res *client.TSIGKeyChange, consequence string) {
	switch {
	case res.Unconfirmed:
		a.Notef("warning: could not check the nodes, which %s\n", consequence)
	case len(res.LaggingNodes) > 0:
		a.Notef("warning: these nodes lack the change, and %s: %s\n", consequence, strings.Join(res.LaggingNodes, ", "))
	case res.Lagging > 0:
		a.Notef("warning: the change has not reached %s, which %s\n", plural.Count(res.Lagging, "node"), consequence)
	}
}
