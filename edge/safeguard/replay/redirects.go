package replay

import (
	"net/http"
	"slices"
)

// displacement returns why the client of v cannot use the page that it is now redirected to, or "".
// Moving a page is routine. This finds targets that the samples show to be something else.
func (z *zoneRun) displacement(v *exchange, after *outcome) string {
	_, target := follow(z.After, v.request, after)
	if target == nil || z.After.Host(target.Host) != z.change.After || !v.reads() || v.response.Status/100 != 2 {
		return ""
	}
	h, was := z.history(), typeFamily(v.response.Header)
	var known []*exchange
	for _, all := range h.paths[resource{target.Host, target.Path, ""}] {
		for _, other := range all.visits {
			if other.response.Status == http.StatusOK {
				known = append(known, other)
			}
		}
	}
	sameType := func(other *exchange) bool {
		now := typeFamily(other.response.Header)
		return was == "" || now == "" || now == was || v.static() && other.static()
	}
	// A new name for a personal page is personal too.
	public := func(other *exchange) bool { return other.user == "" }
	switch {
	case len(known) == 0:
	case !slices.ContainsFunc(known, sameType):
		return "redirect to a page of another type"
	case v.user != "" && h.onUser(v) == dependent && slices.ContainsFunc(known, public) && !h.servedToStrangers(v):
		return "redirect of a personal page to a public one"
	}
	return ""
}

// servedToStrangers reports whether an anonymous request for v's resource succeeded.
func (h *history) servedToStrangers(v *exchange) bool {
	return slices.ContainsFunc(h.resources[v.resource].visits, func(other *exchange) bool {
		return other.user == "" && other.response.Status/100 == 2
	})
}
