package servercmd

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
)

const (
	defaultSiteUsage = "the `HOST` of the site that also serves unknown names and the bare address"
	sitePortsUsage   = "comma-separated `URLS` of sites that get a port of their own, such as https://admin.example.com:8443"
)

// nodeSiteFlags holds the values of --default-site and --site-ports.
type nodeSiteFlags struct{ defaultSite, ports string }

func (f *nodeSiteFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.defaultSite, "default-site", "", defaultSiteUsage+" ($"+cmdutil.EnvDefaultSite+")")
	cmd.Flags().StringVar(&f.ports, "site-ports", "", sitePortsUsage+" ($"+cmdutil.EnvSitePorts+")")
}

// nodeSites parses the flags or, for those that are empty, their variables.
func (a *Commands) nodeSites(f nodeSiteFlags) (sites edgehost.Sites, err error) {
	if text := a.Setting(f.defaultSite, cmdutil.EnvDefaultSite, ""); text != "" {
		sites.Default, err = edgehost.ParseSiteHost(text)
		if err != nil {
			return sites, fmt.Errorf("--default-site or %s: %w", cmdutil.EnvDefaultSite, err)
		}
	}
	for i, text := range cmdutil.SplitList(a.Setting(f.ports, cmdutil.EnvSitePorts, "")) {
		p, err := edgehost.ParseSitePort(text)
		if err == nil && slices.ContainsFunc(sites.Ports, func(other edgehost.SitePort) bool { return other.Port == p.Port }) {
			err = fmt.Errorf("port %s is listed twice, but serves only one site", p.Port)
		}
		if err != nil {
			return sites, fmt.Errorf("--site-ports or %s: entry %d: %w", cmdutil.EnvSitePorts, i+1, err)
		}
		sites.Ports = append(sites.Ports, p)
	}
	return sites, nil
}
