package balancer

import "github.com/guardyn-edge/guardyn/zone"

// HasOnlyPaths reports whether a normalised site has no backend for the requests outside its paths.
func HasOnlyPaths(b zone.LoadBalancer) bool {
	return len(b.Pools) == 0 && b.Files == nil && b.Redirect == ""
}
