package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/zone"
)

// addAuth adds the steps about the authentication of name. They send no request from here, so MaxSites
// does not apply.
func (z *zoneRun) addAuth(ctx context.Context, r *Report, name zone.Name) {
	sites, err := z.protectedSites(ctx, name)
	if err != nil {
		r.add("auth", unchecked(err).optional())
	}
	z.addStrangers(r, sites)
	z.addIndirectAuth(ctx, r, sites)
}

// addIndirectAuth names each site on which a visitor may have to authenticate for another path than
// the requested one.
func (z *zoneRun) addIndirectAuth(ctx context.Context, r *Report, sites []client.SavedSite) {
	// If a site is only protected as a whole, each path either needs that authentication already, or lifts it.
	sites = filter(sites, func(s client.SavedSite) bool { return len(protectedPrefixes(s.Config)) > 0 })
	if len(sites) == 0 {
		return
	}
	rewrites, err := z.rewritesPaths(ctx)
	if err != nil {
		r.add("auth", unchecked(err).optional())
		return
	}
	for _, s := range sites {
		var ways []string
		if rewrites {
			ways = append(ways, "a rewrite")
		}
		if mayProtectFallback(s.Config) {
			ways = append(ways, "the fallback")
		}
		if len(ways) > 0 {
			r.add("auth", OK.saying("%s may lead to a protected path of %s; a visitor then needs that path's authentication too%s",
				strings.Join(ways, " or "), s.Host, publicExceptions(s.Config)))
		}
	}
}

// publicExceptions names each public prefix with the authentication that it lifts, or returns "".
func publicExceptions(c client.SiteConfig) string {
	var exceptions []string
	protected := protectedPrefixes(c)
	for _, prefix := range slices.Sorted(maps.Keys(c.Paths)) {
		lifted := ""
		if c.Auth != nil {
			lifted = "/"
		}
		for _, outer := range protected {
			if filename.Within(prefix, outer) && len(outer) > len(lifted) {
				lifted = outer
			}
		}
		if c.Paths[prefix].Public && lifted != "" {
			exceptions = append(exceptions, "from the public "+prefix+" into "+lifted)
		}
	}
	if exceptions == nil {
		return ""
	}
	return ", except that anyone can read what it reaches " + strings.Join(exceptions, " or ")
}

// protectedSites returns the saved sites of name that have authentication anywhere.
func (z *zoneRun) protectedSites(ctx context.Context, name zone.Name) ([]client.SavedSite, error) {
	sites, err := z.savedSites(ctx, name)
	isProtected := func(s client.SavedSite) bool { return s.Config.Auth != nil || len(protectedPrefixes(s.Config)) > 0 }
	return filter(sites, isProtected), err
}

// savedSites returns the saved sites that name concerns, by host.
func (z *zoneRun) savedSites(ctx context.Context, name zone.Name) (sites []client.SavedSite, _ error) {
	if name == z.zone {
		list := func(ctx context.Context, o client.PageOptions) (*client.Page[client.SavedSite], error) {
			return z.API.Sites(ctx, z.zone.String(), o)
		}
		for s, err := range client.All(ctx, list) {
			if err != nil {
				return nil, err
			}
			sites = append(sites, s)
		}
		return sites, nil
	}
	for _, host := range slices.Compact([]zone.Name{wildcardOf(name.Parent()), name}) {
		s, err := z.API.Site(ctx, host.String())
		exists, err := found(err)
		if err != nil {
			return nil, err
		}
		if exists && s.Zone == z.zone.String() {
			sites = append(sites, *s)
		}
	}
	return sites, nil
}

func protectedPrefixes(c client.SiteConfig) (prefixes []string) {
	for prefix, p := range c.Paths {
		if p.Auth != nil {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

func (z *zoneRun) rewritesPaths(ctx context.Context) (bool, error) {
	set, _, err := z.API.Ruleset(ctx, z.zone.String(), string(zone.PhaseTransformRequest))
	if exists, err := found(err); !exists {
		return false, err
	}
	return slices.ContainsFunc(set.Rules, func(r zone.Rule) bool {
		return r.Action == zone.ActionRewrite && (r.Parameters.Path != "" || r.Parameters.PathExpression != "")
	}), nil
}

// mayProtectFallback reports whether a fallback file lies below some authentication.
func mayProtectFallback(c client.SiteConfig) bool {
	protected := protectedPrefixes(c)
	isProtected := func(stripped, fallback string) bool {
		if fallback == "" || fallback == zone.FallbackOrigin {
			return false
		}
		covers := func(prefix string) bool { return filename.Within(stripped+fallback, prefix) }
		return c.Auth != nil || slices.ContainsFunc(protected, covers)
	}
	for prefix, p := range c.Paths {
		if !p.Strip {
			prefix = ""
		}
		if isProtected(prefix, p.Fallback) {
			return true
		}
	}
	return isProtected("", c.Fallback)
}
