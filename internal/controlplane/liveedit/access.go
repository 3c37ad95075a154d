package liveedit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/config/exposure"
	"github.com/guardyn-edge/guardyn/internal/config/site"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/zone"
)

// accessTo says who can reach a site of the served zone z. Where rules may restrict the site, it calls it
// neither public nor private.
func accessTo(z *zone.Zone, host zone.Name, c site.Config) string {
	var public, protected []string
	for _, prefix := range slices.Sorted(maps.Keys(c.Paths)) {
		if path := c.Paths[prefix]; path.Auth != nil {
			protected = append(protected, prefix)
		} else if path.Public {
			public = append(public, prefix)
		}
	}
	switch {
	case c.Auth != nil && c.Auth.Forward != "":
		return fmt.Sprintf("visitors of %s must sign in%s", host, exceptUnder(public))
	case c.Auth != nil:
		return fmt.Sprintf("visitors of %s need a password%s", host, exceptUnder(public))
	case rulesMayRestrict(z, host):
		return fmt.Sprintf("%s needs no sign-in%s, but the zone's rules may restrict it", host, exceptUnder(protected))
	}
	return fmt.Sprintf("anyone can reach %s%s", host, exceptUnder(protected))
}

func exceptUnder(prefixes []string) string {
	if prefixes == nil {
		return ""
	}
	return ", except under " + change.FirstNames(prefixes)
}

func rulesMayRestrict(z *zone.Zone, host zone.Name) bool {
	return exposure.RestrictedByRules(z)(host)
}

// missingProtections describes what next protects and live serves without that protection, or returns "".
func missingProtections(live, next *zone.Zone) string {
	redirecting := site.OwnersIn(live).Names
	missing := exposure.Opened(next, live).WithoutRateLimits().Where(func(f exposure.Finding) bool {
		// A finding with a cause is a protection that exists, and that next would only make stricter.
		return f.Cause == "" && redirecting[f.Host.String()] == ""
	})
	if len(missing) == 0 {
		return ""
	}
	text := missing.Names() + " was not published"
	first := missing[0]
	hasOtherProtection := exposure.NeedsAuth(live.LoadBalancers[first.Host], cmp.Or(first.Path, "/")) || rulesMayRestrict(live, first.Host)
	if hasOtherProtection {
		return text
	}
	return "the page is still public: " + text
}
