package exposure

import (
	"slices"

	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/filepaths"
)

// authOf returns the authentication of a path, or else that of one of its other names, or nil. So making
// /app.js public lifts the password of /app.
func authOf(site zone.LoadBalancer, path string) *zone.Auth {
	own := authPrefixOf(site, path)
	if auth := authAt(site, own); auth != nil {
		return auth
	}
	serving := filepaths.ServingAt(site, path)
	want := filepaths.Shorter
	if serving.Routes(path) {
		want |= filepaths.WithoutFormat
	}
	// own is public, and lifts what its own names need. PHP keeps a password that is set on the short name.
	isLifted := func(prefix string) bool {
		return slices.ContainsFunc(serving.AppendNames(nil, own, want), func(name filepaths.Name) bool {
			return !serving.IsCertain(name) && filename.Within(name.Path, prefix)
		})
	}
	for _, name := range serving.AppendNames(nil, path, want) {
		prefix := authPrefixOf(site, name.Path)
		if auth := site.Paths[prefix].Auth; auth != nil && !isLifted(prefix) {
			return auth
		}
	}
	return nil
}

// authPrefixOf returns the longest prefix of a path that has authentication or is public, or "".
func authPrefixOf(site zone.LoadBalancer, path string) (longest string) {
	for prefix, options := range site.Paths {
		if len(prefix) > len(longest) && filename.Within(path, prefix) && setsAuth(options) {
			longest = prefix
		}
	}
	return longest
}

// authAt returns the authentication that a prefix sets. "" stands for the site.
func authAt(site zone.LoadBalancer, prefix string) *zone.Auth {
	if prefix == "" {
		return site.Auth
	}
	return site.Paths[prefix].Auth
}

// staysRefused reports whether a site has a fixed error for a path or for one of its other names.
func staysRefused(site zone.LoadBalancer, path string) bool {
	if _, hasOwn := site.Responses[path]; hasOwn {
		return isRefused(site, path)
	}
	serving := filepaths.ServingAt(site, path)
	_, isCovered := filepaths.RefusalsOf(site).Covering(path, &serving)
	return isCovered
}

// withShortNames adds the names that are no part of their path, such as /a/b for /a/index.php/b.
func (p paths) withShortNames() paths {
	var all paths
	for _, path := range p {
		for _, name := range new(filepaths.Serving).AppendNames(nil, path, filepaths.WithoutScript) {
			all = append(all, name.Path)
		}
	}
	return all
}
