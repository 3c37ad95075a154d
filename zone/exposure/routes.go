package exposure

import (
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/guardyn-edge/guardyn/zone"
)

// This file finds where requests reach other content although no backend is new. For example, v2 redirects
// /admin elsewhere, and v3 removes its password. The undo of v2 then serves /admin of the same origin again.

// changedRoutes returns the paths of a host at which now may serve content that was does not.
func changedRoutes(was, now *version, host zone.Name) []paths {
	if !now.serves(host) {
		return nil
	}
	where := newBackends(was, now, host)
	before, after := was.siteOf(host), now.siteOf(host)
	for path := range before.Responses {
		if _, remains := after.Responses[path]; !isRefused(before, path) && !remains {
			where = append(where, paths{path})
		}
	}
	for _, prefix := range prefixesOf(before, after) {
		old, next := routeOf(before, prefix), routeOf(after, prefix)
		// The Host header also applies to the pool that a rule selects.
		if old.hostHeader != next.hostHeader || !reflect.DeepEqual(old.files, next.files) || !reflect.DeepEqual(old.php, next.php) {
			where = append(where, paths{prefix})
		}
	}
	for _, r := range changedSteering(was, now, host) {
		if r.Action == zone.ActionRewrite {
			return []paths{nil}
		}
		where = append(where, conditionOf(r).paths)
	}
	return where
}

// steers reports whether a rule with this action decides which content a request gets.
func steers(a zone.Action) bool {
	return selectsBackend(a) || a == zone.ActionRewrite || a == zone.ActionRedirect
}

func isSkip(a zone.Action) bool { return a == zone.ActionSkip }

// listsDiffer reports whether an edit of a list since was may change which strangers one of the rules matches.
func (v *version) listsDiffer(was *version, rules ...*zone.Rule) bool {
	for _, r := range rules {
		for name := range conditionOf(r).lists {
			if v.editOfList(was, name).concernsStrangers {
				return true
			}
		}
	}
	return false
}

// changedSteering returns the steering rules of either version that may apply to other requests in the other.
func changedSteering(was, now *version, host zone.Name) (changed []*zone.Rule) {
	isRedirect := func(r *zone.Rule) bool { return r.Action == zone.ActionRedirect }
	before, after := was.rulesFor(host, steers), now.rulesFor(host, steers)
	if len(before)+len(after) == 0 {
		return nil
	}
	removed, added := missingFrom(after, before), missingFrom(before, after)
	// An earlier rule decides which requests reach a later one.
	withSkips := func(a zone.Action) bool { return steers(a) || isSkip(a) }
	sameOrder := reflect.DeepEqual(missingFrom(removed, was.rulesFor(host, withSkips)), missingFrom(added, now.rulesFor(host, withSkips)))
	skipsOthers := now.listsDiffer(was, now.rulesFor(host, isSkip)...)
	for _, r := range after {
		if !sameOrder || skipsOthers || now.listsDiffer(was, r) {
			changed = append(changed, r)
		}
	}
	return slices.Concat(changed, removed, slices.DeleteFunc(added, isRedirect)) // a new redirect serves nothing
}

// mixesPaths reports whether a request for one path of a host can get the content of another.
func (v *version) mixesPaths(host zone.Name) bool {
	return memo(&v.mixes, host, func() bool {
		for prefix, r := range v.routesOf(host) {
			if r.php != nil || r.fallbackPage() != "" || v.servesElsewhere(host, prefix, r, v) {
				return true
			}
		}
		return len(v.rewrites(host)) > 0
	})
}

// routesOf returns the routes of a host by prefix.
func (v *version) routesOf(host zone.Name) map[string]route {
	return memo(&v.routes, host, func() map[string]route {
		site := v.siteOf(host)
		routes := map[string]route{}
		for _, prefix := range prefixesOf(site, site) {
			routes[prefix] = routeOf(site, prefix)
		}
		return routes
	})
}

// servesElsewhere reports whether v has a backend of own under different paths too. own is the route of a
// prefix in other. If /docs is stripped and uses the site's origin, /docs/admin is another name of /admin.
func (v *version) servesElsewhere(host zone.Name, prefix string, own route, other *version) bool {
	servers := other.serversOf(own)
	isShared := func(server string) bool { return slices.Contains(servers, server) }
	for elsewhere, r := range v.routesOf(host) {
		if elsewhere != prefix && r.stripped != own.stripped && slices.ContainsFunc(v.serversOf(r), isShared) {
			return true
		}
	}
	return false
}

func (v *version) servesDirectory(host zone.Name, directory string) bool {
	for _, r := range v.routesOf(host) {
		if r.files != nil && r.files.Directory == directory {
			return true
		}
	}
	return false
}

// renamesPaths reports whether a site may strip a prefix, or serve a fallback page.
func renamesPaths(site zone.LoadBalancer) bool {
	for _, o := range site.Paths {
		if o.Strip || o.Files != nil {
			return true
		}
	}
	return site.Files != nil
}

// bypassed returns the protections of some paths of a host whose content gets another path, through a
// stripped prefix or a fallback page.
func (c *comparison) bypassed(host zone.Name) (found Findings) {
	before, after := c.was.siteOf(host), c.now.siteOf(host)
	if !renamesPaths(before) && !renamesPaths(after) {
		return nil
	}
	changed := sync.OnceValue(func() []paths { return changedRoutes(c.was, c.now, host) })
	protections := sync.OnceValue(func() Findings { return c.was.pathProtections(host) })
	prefixes := prefixesOf(before, after)
	for _, prefix := range prefixes {
		// A move of /api leaves the fallback page of / as it was. A rule's path can match anywhere, though.
		affects := func(p paths) bool {
			isOtherPrefix := len(p) == 1 && p[0] != prefix && slices.Contains(prefixes, p[0])
			return p.overlap(paths{prefix}) && (!isOtherPrefix || len(changedSteering(c.was, c.now, host)) > 0)
		}
		r := routeOf(after, prefix)
		isShared := c.was.servesElsewhere(host, prefix, r, c.now)
		fallsBack := r.fallbackPage() != "" && c.was.servesDirectory(host, r.files.Directory)
		if (!isShared && !fallsBack) || !slices.ContainsFunc(changed(), affects) {
			continue
		}
		for _, f := range protections().Except(found) {
			// A node requires the authentication of a fallback page, unless a public prefix lifts it.
			isEnforced := f.Rule == nil && f.Kind == Authentication && !after.Paths[prefix].Public
			if isShared || (f.MayCover(r.fallbackPage()) && !isEnforced) {
				f.Cause = "serves the same content under " + prefix
				found = append(found, f)
			}
		}
	}
	return found
}

// pathProtections returns the protections of a host that can depend on a request's path.
func (v *version) pathProtections(host zone.Name) Findings {
	all := (&comparison{was: v, now: v}).liftedBetween(host, v.siteOf(host), zone.LoadBalancer{})
	for _, g := range v.guards(zone.PhaseCustom, host) {
		if readsPath(g.Rule) || slices.ContainsFunc(g.exemptions, readsPath) {
			f := g.finding()
			f.Host = host
			all = append(all, f)
		}
	}
	return all
}

func readsPath(r *zone.Rule) bool {
	return strings.Contains(r.Expression, "http.path") || strings.Contains(r.Expression, "http.uri")
}
