package doctor

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/site"
)

// paths returns the path of the requested URL, or else the first page and the site's prefixes.
func (h *host) paths() []string {
	if h.requested != nil {
		return []string{h.requested.Path}
	}
	paths := []string{"/"}
	if h.site != nil {
		paths = append(paths, slices.Sorted(maps.Keys(h.site.Config.Paths))...)
	}
	return slices.DeleteFunc(slices.Compact(paths), h.namesScript)
}

// pageURL returns the URL of an element of paths.
func (h *host) pageURL(scheme, path string) *url.URL {
	u := h.url(scheme, path)
	if h.requested != nil {
		u.RawPath, u.RawQuery = h.requested.RawPath, h.requested.RawQuery
	}
	return u
}

// backend is the part of a site that serves a path. It is zero for a host without a site.
type backend struct {
	prefix string // "/" for the site's own options
	site.Path
}

// backendOf returns the longest prefix of a path that has its own origins, files or redirect.
func (h *host) backendOf(path string) backend {
	if h.site == nil {
		return backend{}
	}
	found := backend{"/", site.Root(h.site.Config)}
	for prefix, options := range h.site.Config.Paths {
		if isUnder(path, prefix) && len(prefix) > len(found.prefix) && len(site.Backends(options)) > 0 {
			found = backend{prefix, options}
		}
	}
	return found
}

// onlyFiles reports whether no request reaches an origin.
func (b backend) onlyFiles() bool { return b.Files != "" && b.Fallback != zone.FallbackOrigin }

// setCommand returns the start of a command that edits the options of b.
func (h *host) setCommand(b backend) string {
	command := "gdn site set " + quote(h.owner)
	if len(b.prefix) > 1 {
		command += " --path " + quote(b.prefix)
	}
	return command
}

func isUnder(path, prefix string) bool { return path == prefix || strings.HasPrefix(path, prefix+"/") }

// preferDeclaredURL replaces the visit of a bare prefix that ended with 404, as it does for most APIs,
// with one of a declared check below it.
func (h *host) preferDeclaredURL(ctx context.Context, v visit) visit {
	_, u := h.entryBelow(v, evidence.SourceDeclared)
	if u == nil {
		return v
	}
	u.Scheme = v.start.Scheme
	return h.visit(ctx, v.via, u)
}

// entryBelow returns an entry of the zone's list that can stand for a bare prefix whose visit ended
// with 404. Without such an entry, the URL is nil. A learned URL must not be requested, because
// it may be an action such as /gate/open.
func (h *host) entryBelow(v visit, source client.CheckSource) (client.CheckItem, *url.URL) {
	prefix := v.start.Path
	if !h.isBarePrefix(prefix) || v.last().status != http.StatusNotFound {
		return client.CheckItem{}, nil
	}
	all, err := h.checks()
	if err != nil {
		return client.CheckItem{}, nil
	}
	// Failures come first, and one page that is gone says little about the prefix.
	for _, item := range slices.Backward(all.Items) {
		address, _, _ := strings.Cut(item.Check, " ")
		u, err := url.Parse(address)
		if err != nil || u.Host != v.start.Host || item.Closed || item.Source != source {
			continue
		}
		sameBackend := h.backendOf(u.Path).prefix == h.backendOf(prefix).prefix
		if u.Path != prefix && isUnder(u.Path, prefix) && sameBackend {
			return item, u
		}
	}
	return client.CheckItem{}, nil
}

// visitorsReach reports whether requests with the first segment of path have succeeded in the last hour.
func (h *host) visitorsReach(path string) bool {
	counts, err := h.counts()
	if err != nil {
		return false
	}
	for _, group := range counts.Paths {
		if isUnder(h.name.String()+path, group.Path) && strings.HasPrefix(group.Path, h.name.String()+"/") {
			return true
		}
	}
	return false
}
