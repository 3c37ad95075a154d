package zonecmd

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/controlplane/change"
)

// recordPublishFlags are the flags with which a command publishes its edit of a record or TLS host at once.
type recordPublishFlags struct {
	publishcmd.ChangeFlags
	publish bool
}

func (f *recordPublishFlags) add(a *Commands, cmd *cobra.Command) {
	f.addFlags(a, cmd)
	cmd.Long = cmd.Short + "." + publishcmd.NowHelp
}

func (f *recordPublishFlags) addFlags(a *Commands, cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.publish, "publish", false, "like --now, but with an optional wait; it can replace your own draft, and publish a part of a new zone")
	cmd.Flags().BoolVar(&a.Now, "now", false, publishcmd.NowUsage)
	f.ChangeFlags.Add(a.Publisher, cmd)
	cmd.Flags().StringVar(&f.Override, "override", "", publishcmd.OverrideFreezeHelp)
	cmdutil.MarkAdvanced(cmd, "override", "publish", "wait")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		f.publish = f.publish || a.Now
		for _, name := range []string{"accept-disruption", "accept-rolled-back", "wait"} {
			if !f.publish && cmd.Flags().Changed(name) {
				return cmdutil.Usagef(cmd, "--%s needs --publish", name)
			}
		}
		return cmp.Or(a.CheckNow(cmd), publishcmd.NeedPublish(cmd, f.publish, "message", "accept", "override", "timeout"))
	}
}

// recordOperation returns an operation with the --ttl and --proxied flags that were given. args holds
// the name, the type and the contents.
func recordOperation(cmd *cobra.Command, verb string, args []string, ttl string, proxied bool) (client.Operation, error) {
	op := client.Operation{Op: verb, Name: args[0], Type: args[1], Contents: args[2:]}
	if cmd.Flags().Changed("ttl") {
		seconds, zero, err := parseTTL(ttl)
		if err != nil {
			return op, cmdutil.Usagef(cmd, "%s", err)
		}
		op.TTL, op.ZeroTTL = &seconds, zero
	}
	if cmd.Flags().Changed("proxied") {
		op.Proxied = &proxied
	}
	return op, nil
}

func (a *Commands) publishRecords(ctx context.Context, c *client.Client, zoneName string, op client.Operation, f publishcmd.ChangeFlags) error {
	err := a.NewChangeWait(c, f.Limit).Publish(ctx, zoneName, op, op.Name+" "+op.Type, f)
	isConflict := func(p client.Problem) bool { return p.Code == "cname_conflict" }
	if slices.ContainsFunc(cmdutil.RefusalOf(err).Errors, isConflict) {
		return a.OfferSwap(ctx, c, zoneName, op, err)
	}
	return err
}

// publishRemoval publishes the removal of the record that has the ID, or else matches what.
func (a *Commands) publishRemoval(ctx context.Context, c *client.Client, zoneName, id string, what []string, f publishcmd.ChangeFlags) error {
	if a.Now && id == "" {
		op := client.Operation{Op: string(change.Remove), Name: what[0], Type: what[1], Contents: what[2:]}
		return a.PublishNow(ctx, c, publishcmd.OperationEdit(zoneName, op), f)
	}
	// The record may be in a change that is not saved yet. Otherwise a missing one is a mistake.
	open, err := c.Changes(ctx, client.ChangeOptions{Zone: zoneName, Open: true})
	isUnlisted := func(ch client.Change) bool { return !describe.IsLogged(ch) }
	if len(what) < 3 || err != nil || !slices.ContainsFunc(open.Items, isUnlisted) {
		r, err := a.selectRecord(ctx, c, zoneName, id, what)
		if err != nil {
			return err
		}
		what = []string{r.Name + ".", r.Type, r.Content}
	}
	return a.publishRecords(ctx, c, zoneName, client.Operation{Op: "remove", Name: what[0], Type: what[1], Contents: what[2:]}, f)
}
