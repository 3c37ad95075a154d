package cli

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

func (a *app) tsigCommand() *cobra.Command {
	list := a.jsonFlag(a.apiCommand("list ZONE", "List a zone's TSIG keys", 1, func(ctx context.Context, c *api.Client, args []string) error {
		keys, err := c.TSIGKeys(ctx, args[0])
		if err != nil {
			return err
		}
		t := &table{head: []string{"NAME", "ALGORITHM", "ALLOWS", "NAMES", "TYPES", "NOTIFY", "EXPIRES"}}
		for _, k := range keys.Items {
			cell := func(values []string) string { return cmp.Or(strings.Join(values, ","), "-") }
			expires := "never"
			if !k.ExpiresAt.IsZero() {
				expires = moment(k.ExpiresAt)
			}
			t.row(k.Name, k.Algorithm, cell(k.Allow), cell(k.Names), cell(k.Types), cell(k.Notify), expires)
		}
		return a.printTable(t, keys.Items)
	}))
	remove := a.jsonFlag(a.apiCommand("rm ZONE NAME", "Revoke a TSIG key", 2, func(ctx context.Context, c *api.Client, args []string) error {
		res, err := c.RevokeTSIGKey(ctx, args[0], args[1])
		if err != nil {
			return err
		}
		defer a.warnLagging(res, "may still accept the key for transfers")
		if a.json {
			return a.printJSON(res)
		}
		a.printf("revoked TSIG key %s\n", res.Name)
		return nil
	}))
	remove.Aliases = []string{"revoke"}
	return group("tsig", "Manage the keys for zone transfers and dynamic updates", a.tsigAddCommand(), list, remove)
}

func (a *app) tsigAddCommand() *cobra.Command {
	var (
		k       client.NewTSIGKey
		expires time.Duration
		cmd     *cobra.Command
	)
	cmd = a.jsonFlag(a.apiCommand("add ZONE NAME", "Add a TSIG key and print it once", 2, func(ctx context.Context, c *api.Client, args []string) error {
		switch {
		case len(k.Allow) == 0:
			return usagef(cmd, "pass --allow with transfer, update or both")
		case expires < 0:
			return usagef(cmd, "--expires %s: want a positive duration, such as 720h", expires)
		case expires > 0:
			k.ExpiresAt = time.Now().Add(expires).UTC()
		}
		k.Name = args[1]
		res, err := c.AddTSIGKey(ctx, args[0], k)
		if err != nil {
			return err
		}
		defer a.warnLagging(res, "may still reject the key")
		if a.json {
			return a.printJSON(res)
		}
		a.printf("# The secret is shown only once.\nkey %q {\n    algorithm %s;\n    secret %q;\n};\n", res.Name, res.Algorithm, res.Secret)
		return nil
	}))
	cmd.Long = `Add a TSIG key to a published zone. It works at once, without an apply.

The output is a key file for nsupdate -k, dig -k and BIND. The secret cannot be read again.`
	cmd.Example = `  gdn tsig add example.com certbot --allow update --name '_acme-challenge.*' --type TXT
  gdn tsig add example.com ns2 --allow transfer --notify 192.0.2.53
  gdn tsig add example.com octodns --allow transfer,update --expires 90d --json`
	flags := cmd.Flags()
	flags.StringSliceVar(&k.Allow, "allow", nil, "`ACTIONS` that the key allows: transfer, update or both")
	flags.StringSliceVar(&k.Names, "name", nil, "limit updates to full names that match `PATTERN`, such as *.dyn.example.com (repeatable)")
	flags.StringSliceVar(&k.Types, "type", nil, "limit updates to records of this `TYPE` (repeatable)")
	flags.StringSliceVar(&k.Notify, "notify", nil, "notify the secondary at `ADDRESS[:PORT]` of changes (operators; repeatable)")
	flags.Var(durationFlag(&expires, 0), "expires", "key lifetime, such as 720h (default: never expires)")
	flags.StringVar(&k.Algorithm, "algorithm", "hmac-sha256", "`ALGORITHM`: hmac-sha256, hmac-sha384 or hmac-sha512")
	return cmd
}

// warnLagging reports the nodes that lack a change of keys.
func (a *app) warnLagging(res *client.TSIGKeyChange, consequence string) {
	switch {
	case res.Unconfirmed:
		a.notef("warning: could not check the nodes, which %s\n", consequence)
	case len(res.LaggingNodes) > 0:
		a.notef("warning: these nodes lack the change, and %s: %s\n", consequence, strings.Join(res.LaggingNodes, ", "))
	case res.Lagging > 0:
		a.notef("warning: the change has not reached %s, which %s\n", plural.Count(res.Lagging, "node"), consequence)
	}
}
