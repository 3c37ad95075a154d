package cli

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
)

func (a *app) originGrantCommand() *cobra.Command {
	list := a.jsonFlag(a.apiCommand("list", "List the granted ranges and directories", 0, func(ctx context.Context, c *api.Client, _ []string) error {
		all, err := c.OriginGrants(ctx)
		if err != nil {
			return err
		}
		t := &table{head: []string{"RANGE", "WORKSPACE", "GRANTED"}}
		for _, g := range all.Grants {
			t.row(g.Range, cmp.Or(g.Workspace, g.WorkspaceID+" (deleted)"), moment(g.GrantedAt))
		}
		a.warnOfGrants(all)
		return a.printTable(t, all)
	}))
	add := a.apiCommand("add RANGE WORKSPACE...", "Grant a private range or a directory to workspaces, and close it to all others", 2,
		func(ctx context.Context, c *api.Client, args []string) error {
			all, err := c.GrantOrigins(ctx, client.NewOriginGrant{Range: args[0], Workspaces: args[1:]})
			if err != nil {
				return err
			}
			a.warnOfGrants(all)
			a.notef("Nodes enforce this as soon as they receive it. gdn plan warns of the zones that lose access.\n")
			return a.confirm(nil, "granted %s to %s", args[0], strings.Join(args[1:], ", "))
		})
	add.Args = args(2, 1+origingrant.MaxGrants)
	remove := a.apiCommand("rm RANGE WORKSPACE", "Revoke a workspace's grant of a range or a directory", 2,
		func(ctx context.Context, c *api.Client, args []string) error {
			all, err := c.RevokeOrigins(ctx, client.OriginRevocation{Range: args[0], Workspace: args[1]})
			if err != nil {
				return err
			}
			a.warnOfGrants(all)
			a.warnOfLastGrant(args[0], all.Grants)
			return a.confirm(nil, "revoked the grant of %s to %s", args[0], args[1])
		})
	return group("origin-grant", "Reserve private origin addresses and directories for workspaces (operators)", list, add, remove)
}

// warnOfLastGrant warns if no grant covers a range or directory, which the control plane has accepted.
func (a *app) warnOfLastGrant(subject string, left []client.OriginGrant) {
	if origingrant.IsDirectory(subject) {
		dir := path.Clean(subject)
		if !slices.ContainsFunc(left, func(g client.OriginGrant) bool { return filename.Within(dir, g.Range) }) {
			a.notef("warning: that was the last grant of %s, so the sites that serve it now keep doing so; to stop them, grant it to another workspace\n", dir)
		}
		return
	}
	revoked, _ := origingrant.ParseRange(subject)
	if !slices.ContainsFunc(left, func(g client.OriginGrant) bool {
		p, _ := origingrant.ParseRange(g.Range)
		return p.Bits() <= revoked.Bits() && p.Overlaps(revoked)
	}) {
		a.notef("warning: that was the last grant of %s, so every workspace can use it again\n", revoked)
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
