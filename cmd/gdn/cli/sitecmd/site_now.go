package sitecmd

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/zone"
)

// addSiteNow is gdn site add --now.
func (a *Commands) addSiteNow(cmd *cobra.Command, c *client.Client, s client.NewSite, flags siteFlags, dryRun bool, f publishcmd.ChangeFlags) error {
	ctx := cmd.Context()
	e := client.Edit{AddSite: &s, DryRun: dryRun}
	if hasOptions := len(flags) > len(s.Origins); hasOptions {
		host, edit, err := a.additionOf(cmd, c, s, flags)
		if err != nil {
			return err
		}
		o := client.SiteWriteOptions{Zone: s.Zone, Replace: s.Replace, DryRun: dryRun}
		e, err = a.editLiveSite(ctx, c, host, o, true, edit)
		if err != nil {
			return err
		}
	}
	err := a.PublishNow(ctx, c, e, f)
	if cmdutil.RefusalOf(err).Code == "exists" && !s.Replace {
		return a.offerReplace(ctx, c, s.Host, err)
	}
	return err
}

// editLiveSite is like editSite, but starts from the live site, and only returns the edit.
func (a *Commands) editLiveSite(ctx context.Context, c *client.Client, host zone.Name, o client.SiteWriteOptions, create bool,
	edit func(*client.SavedSite) error,
) (e client.Edit, _ error) {
	live, err := c.LiveSite(ctx, host.String(), o.Zone)
	if err != nil {
		return e, a.ExplainUnavailable(ctx, c, err)
	}
	if live.Site == nil && !create {
		if _, err := c.Site(ctx, host.String()); err != nil {
			return e, explainUnreadSite(ctx, c, err, host)
		}
		isDraft := cmdutil.NotFoundError("site " + host.String() + " is only a draft, so --now cannot change it")
		return e, cmdutil.Hint(isDraft, "gdn plan -v shows the draft and its editors; %s", a.SaveInstead())
	}
	edited := cmp.Or(live.Site, &client.SavedSite{Host: host.String()})
	if err := edit(edited); err != nil {
		return e, err
	}
	put := &client.SiteEdit{Host: host.String(), Config: edited.Config, Replace: o.Replace}
	return client.Edit{Zone: o.Zone, PutSite: put, BaseVersion: &live.BaseVersion, DryRun: o.DryRun}, nil
}
