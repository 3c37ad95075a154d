package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/config/kinds"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

func (a *app) siteRemoveCommand() *cobra.Command {
	var o client.SiteWriteOptions
	var publishing sitePublishFlags
	cmd := a.siteHostCommand("rm", "Remove a site's records, pools, load balancer and managed certificates",
		func(ctx context.Context, c *api.Client, host string) error {
			if a.now {
				return a.publishNow(ctx, c, client.Edit{RemoveSite: host, DryRun: o.DryRun}, publishing.forNow())
			}
			output := publishing.output(o.DryRun)
			before, err := a.zoneBeforeEdit(ctx, c, host, "", output)
			if err != nil {
				return err
			}
			removal, err := c.DeleteSite(ctx, host, o)
			if err != nil {
				return err
			}
			if err := a.printSiteRemoval(removal, output); err != nil {
				return err
			}
			return a.publishSite(ctx, c, savedEdit{host: removal.Host, zone: removal.Zone, before: before}, &publishing, output)
		})
	cmd.Long = `Remove a site in one transaction: its load balancer and pools, and the proxied records and managed TLS
hosts of the host and of the names that redirect to it.

The parts are found by name, even if you created them yourself: the pool of www.example.com is site-www.
The command lists what it keeps: a pool with another name, a pool or wildcard certificate that is still
in use, and an uploaded certificate. The zone, its settings, its rules and the host's other records are
unchanged.`
	cmd.Example = "  gdn site rm www.example.com --now"
	publishing.add(a, cmd, &o.DryRun)
	return cmd
}

func (a *app) printSiteRemoval(r *client.SiteRemoval, o siteOutput) error {
	if a.json {
		return a.printSiteJSON(r, o)
	}
	if o.publishes && a.isBrief() { // the plan describes the edit, or fails with its problems
		return nil
	}
	removed, kept := "removed", "kept"
	if o.dryRun {
		removed, kept = "would remove", "would keep"
	}
	if a.isBrief() {
		a.printf("%s site %s\n", removed, r.Host)
	} else {
		for _, p := range r.Removed {
			a.printf("%s %s\n", removed, partTitle(p))
		}
	}
	for _, p := range r.Kept {
		a.printf("%s %s: %s\n", kept, partTitle(p), p.Reason)
	}
	for _, p := range r.Problems {
		a.notef("warning: %s cannot be published without this site: %s\n", r.Zone, safetext.Terminal(strings.TrimPrefix(p.Object+": "+p.Message, ": ")))
	}
	a.printNotLive(r.Zone, o)
	return nil
}

func partTitle(p client.SitePart) string {
	if k, err := kinds.Lookup(p.Kind); err == nil {
		return k.Title(p.Name)
	}
	return p.Kind + " " + p.Name
}
