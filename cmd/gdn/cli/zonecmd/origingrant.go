package zonecmd

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

func (a *Commands) OriginGrantCommand() *cobra.Command {
	list := a.JSONFlag(a.APICommand("list", "List the granted ranges, directories and sockets", 0, func(ctx context.Context, c *client.Client, _ []string) error {
		all, err := c.OriginGrants(ctx)
		if err != nil {
			return err
		}
		t := &cmdutil.Table{Head: []string{"RANGE", "WORKSPACE", "GRANTED", "ZONES"}}
		for _, g := range slices.Concat(all.Grants, all.Unreserved, all.Inherited) {
			t.Row(g.Range, cmp.Or(g.Workspace, g.WorkspaceID+" (deleted)"), cmdutil.Moment(g.GrantedAt), cmp.Or(g.Zone, "all"))
		}
		for _, dir := range all.Closed {
			t.Row(dir, "(closed)", "-", "none")
		}
		a.warnOfGrants(all)
		return a.PrintTable(t, all)
	}))
	remove := a.APICommand("rm RANGE WORKSPACE", "Revoke a workspace's grant of a range, a directory or a socket", 2,
		func(ctx context.Context, c *client.Client, args []string) error {
			revocation := client.OriginRevocation{Range: args[0], Workspace: args[1]}
			all, err := c.RevokeOrigins(ctx, revocation)
			if err != nil {
				return err
			}
			a.warnOfGrants(all)
			a.explainRevocation(revocation, all)
			return a.Confirm(nil, "revoked the grant of %s to %s", args[0], args[1])
		})
	return cmdutil.Group("origin-grant", "Reserve private origin addresses, directories and sockets for workspaces (operators)", list, a.originGrantAddCommand(), remove)
}

func (a *Commands) originGrantAddCommand() *cobra.Command {
	var g client.NewOriginGrant
	cmd := a.APICommand("add RANGE WORKSPACE...", "Grant a private range, a directory or a socket to workspaces, and close it to all others", 2,
		func(ctx context.Context, c *client.Client, args []string) error {
			g.Range, g.Workspaces = args[0], args[1:]
			existing, err := c.OriginGrants(ctx)
			if err != nil {
				return err
			}
			all, err := a.grantWithConsent(ctx, c, g)
			if err != nil {
				return err
			}
			a.warnOfGrants(all)
			for _, note := range describe.GrantNotes(g, existing) {
				a.Notef("%s\n", safetext.Terminal(note))
			}
			if g.DryRun {
				a.Notef("dry run: nothing was changed\n")
				return nil
			}
			a.Notef("Nodes enforce this as soon as they receive it. gdn plan warns of the zones that lose access.\n")
			return a.Confirm(nil, "granted %s to %s", args[0], strings.Join(args[1:], ", "))
		})
	cmd.Long = cmd.Short + `.

The command names the published sites and pools of other workspaces that lose access, and asks at a
terminal. Without a terminal, it refuses such a grant until --accept names that effect.

The RANGE private stands for every private address that no other grant reserves, and closes nothing.
The first workspace has it. One that is created later needs a grant for any private origin.`
	cmd.Args = cmdutil.Args(2, 1+origingrant.MaxGrants)
	cmd.Flags().BoolVar(&g.AcceptDisruption, "accept-disruption", false, "grant it even if other workspaces lose access")
	publishcmd.AcceptFlag(cmd, &g.Accept, publishcmd.AcceptHelp)
	cmd.Flags().BoolVar(&g.DryRun, "dry-run", false, "name what would lose access, without granting anything")
	return cmd
}

// grantWithConsent sends g, and names what loses access. If that lacks consent, a terminal asks.
func (a *Commands) grantWithConsent(ctx context.Context, c *client.Client, g client.NewOriginGrant) (*client.OriginGrants, error) {
	all, err := c.GrantOrigins(ctx, g)
	if err == nil {
		a.warnOfCutOff(all.CutOff)
	}
	refusal := cmdutil.RefusalOf(err)
	if refusal.Code != change.CodeConsent {
		return all, err
	}

	a.warnOfCutOff(refusal.Errors)
	var users []string
	for _, p := range refusal.Errors {
		if p.Workspace != "" && !slices.Contains(users, p.Workspace) {
			users = append(users, p.Workspace)
		}
	}
	refusal.Errors = nil // they are printed
	g.Accept, err = a.ConsentInstead(ctx, refusal, refusal.Effects, g.Accept)
	if stop, ok := errors.AsType[*publishcmd.EffectsError](err); ok {
		stop.Repair = remedy.ShareGrant.Run(a.CommandWith(users, nil))
		if origingrant.IsDirectory(g.Range) { // sharing it would let them serve each other's files
			stop.Repair = "grant a directory that only this workspace uses"
		}
	}
	if err != nil {
		return nil, err
	}
	return c.GrantOrigins(ctx, g)
}

func (a *Commands) warnOfCutOff(lost []client.Problem) {
	for _, p := range lost {
		a.Notef("warning: %s\n", safetext.Terminal(p.Zone+": "+p.Object+": "+p.Message))
	}
}

// explainRevocation prints who loses or gains access through a revocation that has succeeded.
func (a *Commands) explainRevocation(r client.OriginRevocation, left *client.OriginGrants) {
	a.warnOfCutOff(left.CutOff)
	if reopened := describe.Reopened(r, left.Grants); reopened != "" {
		a.Notef("warning: %s\n", safetext.Terminal(reopened))
	}
	if dir := path.Clean(r.Range); slices.Contains(left.Closed, dir) {
		a.Notef("%s is closed to every workspace until you grant it again.\n", dir)
	}
}

func (a *Commands) warnOfGrants(all *client.OriginGrants) {
	if len(all.OldNodes) > 0 && len(all.Grants) > 0 {
		a.Notef("warning: these nodes do not enforce grants until you upgrade them: %s\n", strings.Join(all.OldNodes, ", "))
	}
	for i, g := range all.Grants {
		if !g.Allowed && (i == 0 || all.Grants[i-1].Range != g.Range) {
			a.Notef("warning: no workspace can use %s, because it is not in %s\n", g.Range, cmdutil.EnvAllowedOrigins)
		}
	}
}
