package balancer

import "github.com/guardyn-edge/guardyn/zone"

// IsRedirect reports whether the body of r is the destination of a redirect.
func IsRedirect(r zone.FixedResponse) bool { return r.Status/100 == 3 }

// Destinations returns where a site, its prefixes and its fixed responses redirect to, in any order.
func Destinations(b zone.LoadBalancer) (all []string) {
	if b.Redirect != "" {
		all = append(all, b.Redirect)
	}
	for _, p := range b.Paths {
		if p.Redirect != "" {
			all = append(all, p.Redirect)
		}
	}
	for _, r := range b.Responses {
		if IsRedirect(r) {
			all = append(all, r.Body)
		}
	}
	return all
}
