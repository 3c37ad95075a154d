package doctor

import (
	"cmp"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone/guards"
)

// addStrangers adds what the nodes saw when they had each guard decide on an anonymous request. It also
// names the saved guards of sites for which they have no result.
func (z *zoneRun) addStrangers(r *Report, sites []client.SavedSite) {
	all, err := z.checks()
	var items []client.CheckItem
	if err == nil {
		items = filter(all.Items, isOfGuard)
	}
	for _, item := range items {
		r.add("auth", judgeGuard(item))
	}
	untested := filter(guardNames(sites), func(name string) bool {
		return !slices.ContainsFunc(items, func(i client.CheckItem) bool { return i.Subject == name })
	})
	if len(untested) > 0 {
		reason := cmp.Or(whyNoList(all, err), "it is not live yet")
		r.add("auth", Skipped.saying("the authentication of %s was not tested: %s", list(untested, ", "), reason))
	}
}

func isOfGuard(i client.CheckItem) bool { return i.Source == evidence.SourceAuth }

func judgeGuard(i client.CheckItem) Step {
	switch i.Result {
	case evidence.ListPassed:
		return OK.saying("%s: %s", i.Subject, i.Detail)
	case evidence.ListFailed:
		// Only a report's first fix is printed, so the node's advice stays with the observation.
		return Warning.saying("%s: %s", i.Subject, i.Detail).fix("correct the authentication service of %s, or its URL", i.Subject).by(remedy.EditSite)
	}
	return Skipped.saying("the authentication of %s was not tested: %s", i.Subject, i.Detail)
}

func guardNames(sites []client.SavedSite) (names []string) {
	for _, s := range sites {
		if s.Config.Auth != nil {
			names = append(names, guards.Guard{Host: s.Host}.Name())
		}
		for _, prefix := range protectedPrefixes(s.Config) {
			names = append(names, guards.Guard{Host: s.Host, Prefix: prefix}.Name())
		}
	}
	slices.Sort(names)
	return names
}
