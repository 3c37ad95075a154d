package replay

import (
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/needs"
	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/traffic"
)

// pageNeeds returns the needs of a sampled page. If its own body was not scanned, they are those of
// the other pages in its path group. It returns nil if they are unknown.
func (h *history) pageNeeds(v *exchange) []needs.List {
	if v.response.Needs != "" {
		return []needs.List{v.response.Needs}
	}
	key := resource{v.request.Host, traffic.PathGroup(v.request.Path), ""}
	return memo(&h.groupNeeds, key, func() (all []needs.List) {
		for _, other := range h.visits {
			if other.response.Needs != "" && !slices.Contains(all, other.response.Needs) && other.request.Host == key.host && isHTML(other.response.Header) && traffic.PathGroup(other.request.Path) == key.path {
				all = append(all, other.response.Needs)
			}
		}
		return all
	})
}

// scriptNeeds returns the needs of all scripts that host was seen to serve. The result includes an
// empty list if one of them was not scanned.
func (h *history) scriptNeeds(host string) []needs.List {
	return memo(&h.hostNeeds, host, func() (all []needs.List) {
		scanned := map[string]bool{}
		for _, v := range h.visits {
			script := strings.HasSuffix(mediaType(v.response.Header), "javascript") || strings.HasSuffix(v.request.Path, ".js") && !isHTML(v.response.Header)
			if v.request.Host != host || !script || v.response.Status != http.StatusOK && v.response.Status != http.StatusNotModified {
				continue
			}
			if scanned[v.request.Path] = scanned[v.request.Path] || v.response.Needs != ""; v.response.Needs != "" && !slices.Contains(all, v.response.Needs) {
				all = append(all, v.response.Needs)
			}
		}
		for _, known := range scanned {
			if !known {
				return append(all, "")
			}
		}
		return all
	})
}

// needed returns the sources of one kind that the page and its scripts use. unscanned describes
// the page or scripts that were not scanned, and may therefore use other sources.
func (c *headerChange) needed(kind needs.Kind) (sources, unscanned []string) {
	if kind == 0 {
		return []string{needs.Any}, nil
	}
	h := c.zone.history()
	page := h.pageNeeds(c.exchange)
	if page == nil {
		return nil, []string{"the page"}
	}
	lists := slices.Clone(page)
	for _, list := range page {
		for _, source := range list.Sources(needs.Script) {
			if isSignature(source) || source == needs.Any {
				continue // the page's list covers its inline scripts
			}
			host := c.request.Host
			if source != needs.Self {
				host = source[strings.LastIndexByte(source, '/')+1:]
			}
			scripts := h.scriptNeeds(host)
			if scripts == nil && host == c.request.Host {
				scripts = []needs.List{needs.Usual} // browsers have cached them
			}
			if lists = append(lists, scripts...); scripts == nil || slices.Contains(scripts, "") {
				unscanned = append(unscanned, "a script from "+shorten(host))
			}
		}
	}
	for _, list := range lists {
		sources = append(sources, list.Sources(kind)...)
	}
	return sources, unscanned
}

// permits reports whether a source list allows a source that the page needs.
func (c *headerChange) permits(allowed []string, source string) bool {
	own := c.scheme + "://" + c.request.Host
	if source == needs.Self || source == own || source == c.request.Host {
		return covers(allowed, needs.Self) || covers(allowed, own)
	}
	return source != needs.Any && covers(allowed, source)
}
