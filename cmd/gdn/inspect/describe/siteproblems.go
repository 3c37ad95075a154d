package describe

import (
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/zone/site"
)

// SiteProblems returns the problems that affect the host of a site, its certificate or a name that
// redirects to it.
func SiteProblems(all *client.RuntimeProblems, s client.SavedSite) (found []client.RuntimeProblem) {
	belongs := func(host string) bool { return site.DependsOn(s, host) }
	for _, p := range all.Items {
		if p.Zone == s.Zone && slices.ContainsFunc(p.Hosts, belongs) {
			found = append(found, p)
		}
	}
	return found
}
