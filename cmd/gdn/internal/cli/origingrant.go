package cli

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/inspect/advice"
	"github.com/guardyn-edge/guardyn/internal/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

func (a *app) originGrantCommand() *cobra.Command {
	list := a.jsonFlag(a.apiCommand("list", "List the granted ranges, directories and sockets", 0, func(ctx context.Context, c *api.Client, _ []string) error {
		all, err := c.OriginGrants(ctx)
		if err != nil {
			return err
		}
		t := &table{head: []string{"RANGE", "WORKSPACE", "GRANTED", "ZONES"}}
		for _, g := range slices.Concat(all.Grants, all.Inherited) {
			t.row(g.Range, cmp.Or(g.Workspace, g.WorkspaceID+" (deleted)"), moment(g.GrantedAt), cmp.Or(g.Zone, "all"))
		}
		for _, dir := range all.Closed {
			t.row(dir, "(closed)", "-", "none")
		}
		a.warnOfGrants(all)
		return a.printTable(t, all)
	}))
	remove := a.apiCommand("rm RANGE WORKSPACE", "Revoke a workspace's grant of a range, a directory or a socket", 2,
		func(ctx context.Context, c *api.Client, args []string) error {
			revocation := client.OriginRevocation{Range: args[0], Workspace: args[1]}
			all, err := c.RevokeOrigins(ctx, revocation)
			if err != nil {
				return err
			}
			a.warnOfGrants(all)
			a.explainRevocation(revocation, all)
			return a.confirm(nil, "revoked the grant of %s to %s", args[0], args[1])
		})
	return group("origin-grant", "Reserve private origin addresses, directories and sockets for workspaces (operators)", list, a.originGrantAddCommand(), remove)
}

func (a *app) originGrantAddCommand() *cobra.Command {
	var g client.NewOriginGrant
	var accepted []string
	cmd := a.apiCommand("add RANGE WORKSPACE...", "Grant a private range, a directory or a socket to workspaces, and close it to all others", 2,
		func(ctx context.Context, c *api.Client, args []string) error {
			g.Range, g.Workspaces = args[0], args[1:]
			named, err := a.consentToGrant(ctx, c, &g, accepted)
			if err != nil {
				return err
			}
			existing, err := c.OriginGrants(ctx)
			if err != nil {
				return err
			}
			all, err := c.GrantOrigins(ctx, g)
			if err != nil {
				return err
			}
			a.warnOfGrants(all)
			if !named {
				a.warnOfCutOff(all.CutOff)
			}
			for _, note := range advice.GrantNotes(g, existing) {
				a.notef("%s\n", safetext.Terminal(note))
			}
			if g.DryRun {
				a.notef("dry run: nothing was changed\n")
				return nil
			}
			a.notef("Nodes enforce this as soon as they receive it. gdn plan warns of the zones that lose access.\n")
			return a.confirm(nil, "granted %s to %s", args[0], strings.Join(args[1:], ", "))
		})
	cmd.Long = cmd.Short + `.

The command names the published sites and pools of other workspaces that lose access, and asks at a
terminal. Without a terminal, it refuses such a grant until --accept names that effect.`
	cmd.Args = args(2, 1+origingrant.MaxGrants)
	cmd.Flags().BoolVar(&g.AcceptDisruption, "accept-disruption", false, "grant it even if other workspaces lose access")
	acceptFlag(cmd, &accepted, acceptHelp)
	cmd.Flags().BoolVar(&g.DryRun, "dry-run", false, "name what would lose access, without granting anything")
	return cmd
}

// consentToGrant returns an error unless g stops nothing, or has consent. It reports whether it has
// named what loses access.
func (a *app) consentToGrant(ctx context.Context, c *api.Client, g *client.NewOriginGrant, accepted []string) (named bool, _ error) {
	if g.AcceptDisruption || g.DryRun {
		return false, nil
	}
	// The real request reports any error. An earlier control plane has no dry run.
	predicted, _ := c.GrantOrigins(ctx, client.NewOriginGrant{Range: g.Range, Workspaces: g.Workspaces, DryRun: true})
	if predicted == nil || len(predicted.CutOff) == 0 {
		return false, nil
	}
	a.warnOfCutOff(predicted.CutOff)
	var losses, users []string
	for _, p := range predicted.CutOff {
		losses = append(losses, p.String())
		if p.Workspace != "" && !slices.Contains(users, p.Workspace) {
			users = append(users, p.Workspace)
		}
	}
	slices.Sort(losses)
	effect := removalEffect(g.Range, "used by "+join(users), "closed to them, so their visitors get errors", losses...)
	refusal := errors.New("this grant would stop sites of other workspaces; nothing was granted")
	_, err := a.consentInstead(ctx, refusal, []client.ImpactEffect{effect}, accepted)
	if stop, ok := errors.AsType[*effectsError](err); ok {
		stop.repair = remedy.ShareGrant.Run(a.commandWith(users, nil))
		if origingrant.IsDirectory(g.Range) { // sharing it would let them serve each other's files
			stop.repair = "grant a directory that only this workspace uses"
		}
	}
	g.AcceptDisruption = err == nil
	return true, err
}

func (a *app) warnOfCutOff(lost []client.Problem) {
	for _, p := range lost {
		a.notef("warning: %s\n", safetext.Terminal(p.Zone+": "+p.Object+": "+p.Message))
	}
}

// explainRevocation prints who loses or gains access through a revocation that has succeeded.
func (a *app) explainRevocation(r client.OriginRevocation, left *client.OriginGrants) {
	a.warnOfCutOff(left.CutOff)
	if reopened := advice.Reopened(r, left.Grants); reopened != "" {
		a.notef("warning: %s\n", safetext.Terminal(reopened))
	}
	if dir := path.Clean(r.Range); slices.Contains(left.Closed, dir) {
		a.notef("%s is closed to every workspace until you grant it again.\n", dir)
	}
}

func (a *app) warnOfGrants(all *client.OriginGrants) {
	if len(all.OldNodes) > 0 && len(all.Grants) > 0 {
		a.notef("warning: these nodes do not enforce grants until you upgrade them: %s\n", strings.Join(all.OldNodes, ", "))
	}
	for i, g := range all.Grants {
		if !g.Allowed && (i == 0 || all.Grants[i-1].Range != g.Range) {
			a.notef("warning: no workspace can use %s, because it is not in %s\n", g.Range, envAllowedOrigins)
		}
	}
}
