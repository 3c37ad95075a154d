package cli

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/inspect/describe"
)

// recordPublishFlags are the flags with which a record command publishes its edit at once.
type recordPublishFlags struct {
	changeFlags
	publish bool
}

func (f *recordPublishFlags) add(a *app, cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.publish, "publish", false, "change the live zone too, and leave other saved edits unpublished")
	f.changeFlags.add(a, cmd)
	cmd.Flags().StringVar(&f.override, "override", "", overrideFreezeHelp)
	markAdvanced(cmd, "override")
	cmd.Long = cmd.Short + `.

The edit is saved, and gdn apply --safe publishes it. With --publish, it joins the queue of changes
instead, is checked in the same way, and is saved when it goes live. That needs an operator, an admin
who may publish, or a token with the actions edit and publish. With --wait, the exit codes are those
of gdn change wait.`
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		return needPublish(cmd, f.publish, "message", "accept", "accept-disruption", "accept-rolled-back", "override", "wait", "timeout")
	}
}

// recordOperation returns an operation with the --ttl and --proxied flags that were given. args holds
// the name, the type and the contents.
func recordOperation(cmd *cobra.Command, verb string, args []string, ttl string, proxied bool) (client.Operation, error) {
	op := client.Operation{Op: verb, Name: args[0], Type: args[1], Contents: args[2:]}
	if cmd.Flags().Changed("ttl") {
		seconds, zero, err := parseTTL(ttl)
		if err != nil {
			return op, usagef(cmd, "%s", err)
		}
		op.TTL, op.ZeroTTL = &seconds, zero
	}
	if cmd.Flags().Changed("proxied") {
		op.Proxied = &proxied
	}
	return op, nil
}

// publishRecords sends one operation as a change set.
func (a *app) publishRecords(ctx context.Context, c *api.Client, zoneName string, op client.Operation, f changeFlags) error {
	w := a.newChangeWait(c, f.limit)
	var result *client.ChangeSetResult
	if err := w.submit(ctx, f.wait, func() (err error) {
		result, err = c.ChangeZone(ctx, zoneName, client.ChangeSet{
			Operations: []client.Operation{op}, Message: f.message,
			Accept: f.accept, AcceptDisruption: f.acceptDisruption, AcceptRolledBack: f.acceptRolledBack, Override: f.override,
		})
		return err
	}); err != nil {
		return explainChange(err)
	}
	return w.conclude(ctx, f.wait, &result.Change, result)
}

// publishRemoval publishes the removal of the record that has the ID, or else matches what.
func (a *app) publishRemoval(ctx context.Context, c *api.Client, zoneName, id string, what []string, f changeFlags) error {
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
