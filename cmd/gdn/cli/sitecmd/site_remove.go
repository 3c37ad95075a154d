package sitecmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

func (a *Commands) siteRemoveCommand() *cobra.Command {
	var o client.SiteWriteOptions
	var publishing publishcmd.ChangeFlags
	cmd := a.siteHostCommand("rm", "Remove a site's records, pools, load balancer and managed certificates",
		func(ctx context.Context, c *client.Client, host string) error {
			if a.Now {
				return a.PublishNow(ctx, c, client.Edit{RemoveSite: host, DryRun: o.DryRun}, publishing)
			}
			removal, err := c.DeleteSite(ctx, host, o)
			if err != nil {
				return err
			}
			return a.printSiteRemoval(removal, o.DryRun)
		})
	cmd.Long = `Remove a site in one transaction: its load balancer and pools, and the proxied records and managed TLS
hosts of the host and of the names that redirect to it.

The parts are found by name, even if you created them yourself: the pool of www.example.com is site-www.
The command lists what it keeps: a pool with another name, a pool or wildcard certificate that is still
in use, and an uploaded certificate. The zone, its settings, its rules and the host's other records are
unchanged.`
	cmd.Example = "  gdn site rm www.example.com --now"
	publishing.AddNowAndDryRun(a.Publisher, cmd, &o.DryRun)
	return cmd
}

func (a *Commands) printSiteRemoval(r *client.SiteRemoval, dryRun bool) error {
	if a.JSON {
		return a.PrintJSON(r)
	}
	removed, kept := "removed", "kept"
	if dryRun {
		removed, kept = "would remove", "would keep"
	}
	if a.IsBrief() {
		a.Printf("%s site %s\n", removed, r.Host)
	} else {
		for _, p := range r.Removed {
			a.Printf("%s %s\n", removed, partTitle(p))
		}
	}
	for _, p := range r.Kept {
		a.Printf("%s %s: %s\n", kept, partTitle(p), p.Reason)
	}
	for _, p := range r.Problems {
		a.Notef("warning: %s cannot be published without this site: %s\n", r.Zone, safetext.Terminal(strings.TrimPrefix(p.Object+": "+p.Message, ": ")))
	}
	a.PrintNotLive(r.Zone, dryRun)
	return nil
}

func partTitle(p client.SitePart) string {
	if k, err := kinds.Lookup(p.Kind); err == nil {
		return k.Title(p.Name)
	}
	return p.Kind + " " + p.Name
}
