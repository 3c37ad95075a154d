package exposure

import (
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/zone"
)

// hosts finds the site whose options apply to a name.
type hosts struct {
	*zone.Zone
	proxied map[zone.Name]bool
	aliases map[zone.Name]zone.Name // the targets of proxied CNAME records
}

func hostsOf(z *zone.Zone) hosts {
	h := hosts{z, map[zone.Name]bool{}, map[zone.Name]zone.Name{}}
	for _, r := range z.Records {
		if !r.Proxied {
			continue
		}
		h.proxied[r.Name] = true
		// With a default pool, requests do not go to the target.
		if r.Type == zone.TypeCNAME && len(z.Pools[zone.DefaultPool].Origins) == 0 {
			h.aliases[r.Name] = r.Target()
		}
	}
	return h
}

// siteOf returns the options of a host, and whether nodes serve it. A proxied record has an origin
// even without a site.
func (h hosts) siteOf(host zone.Name) (_ zone.LoadBalancer, served bool) {
	_, served = closest(h.proxied, host)
	visited := map[zone.Name]bool{}
	for !host.IsZero() && !visited[host] {
		if site, found := closest(h.LoadBalancers, host); found {
			return site, true
		}
		visited[host] = true
		host = h.aliases[host]
	}
	return zone.LoadBalancer{}, served
}

// closest returns the value for a host, or for the closest wildcard above it.
func closest[V any](byName map[zone.Name]V, host zone.Name) (V, bool) {
	value, found := byName[host]
	for parent := host.String(); !found && strings.Contains(parent, "."); {
		_, parent, _ = strings.Cut(parent, ".")
		wildcard, _ := zone.ParseName("*." + parent) // it is no longer than host
		value, found = byName[wildcard]
	}
	return value, found
}

// liftedOnHost describes the first edit that may lift a protection of a host's site, or returns "".
func liftedOnHost(was, now hosts, host zone.Name) string {
	before, _ := was.siteOf(host)
	after, served := now.siteOf(host)
	if !served {
		return ""
	}
	if paths := OpenedPaths(before, after); len(paths) > 0 {
		if isRefused(before, paths[0]) {
			return "it lifts the refusal of " + host.String() + paths[0]
		}
		return "it weakens the authentication of " + host.String() + paths[0]
	}
	// A rewrite can lead around a fixed response, or be all that brings /en/admin under /admin.
	if protectsPaths(before) && !reflect.DeepEqual(transformsReadBy(was.Zone, "http.path"), transformsReadBy(now.Zone, "http.path")) {
		return "it changes a rewrite, which may reach a protected path of " + host.String()
	}
	return ""
}

// OpenedPaths returns the sorted prefixes and exact paths of a site at which now admits someone whom
// was does not.
func OpenedPaths(was, now zone.LoadBalancer) (opened []string) {
	paths := slices.AppendSeq([]string{"/"}, maps.Keys(was.Paths))
	for _, prefix := range slices.AppendSeq(paths, maps.Keys(now.Paths)) {
		if admitsMore(authOf(was, prefix), authOf(now, prefix)) {
			opened = append(opened, prefix)
		}
	}
	for path := range was.Responses {
		if isRefused(was, path) && !isRefused(now, path) {
			opened = append(opened, path)
		}
	}
	slices.Sort(opened)
	return slices.Compact(opened)
}

// isProtected reports whether a site without options would admit more than this one.
func isProtected(site zone.LoadBalancer) bool { return len(OpenedPaths(site, zone.LoadBalancer{})) > 0 }

// protectsPaths reports whether a site protects some paths more than the whole.
func protectsPaths(site zone.LoadBalancer) bool {
	return len(OpenedPaths(site, zone.LoadBalancer{Auth: site.Auth})) > 0
}

func isRefused(site zone.LoadBalancer, path string) bool {
	return site.Responses[path].Status >= http.StatusBadRequest
}

// authOf returns the authentication of a path, or nil.
func authOf(site zone.LoadBalancer, path string) *zone.Auth {
	auth := site.Auth
	for _, prefix := range slices.Sorted(maps.Keys(site.Paths)) { // a longer prefix follows a shorter one
		options := site.Paths[prefix]
		if filename.Within(path, prefix) && (options.Public || options.Auth != nil) {
			auth = options.Auth
		}
	}
	return auth
}

func admitsMore(was, now *zone.Auth) bool {
	if was == nil || now == nil {
		return was != nil
	}
	for user, hash := range now.Users {
		if was.Users[user] != hash {
			return true
		}
	}
	return was.Pool != now.Pool || was.Path != now.Path
}
