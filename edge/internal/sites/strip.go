package sites

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
)

// PrefixHeader tells the origin which prefix was removed, so that it can write correct links.
const PrefixHeader = "X-Forwarded-Prefix"

// Strip removes prefix from a target whose normal form is under it. The rest keeps its spelling,
// but begins with exactly one slash.
func Strip(target, prefix string) string {
	for range strings.Count(prefix, "/") {
		target = strings.TrimLeft(target, "/")
		end := strings.IndexAny(target, "/?")
		if end < 0 {
			return "/"
		}
		target = target[end:]
	}
	return "/" + strings.TrimLeft(target, "/")
}

// Stripped describes a request from which a prefix was removed.
type Stripped struct {
	Prefix string
	Host   string // the site's, normalised
	Path   string // the visitor's, in normal form
	// Origin lists the authorities by which the origin may know itself.
	Origin []string
}

// Restore adds the prefix to the locations and cookie paths in an origin's response headers. It
// skips those that already have it, because the origin has then used PrefixHeader.
func (s *Stripped) Restore(h http.Header) {
	for _, name := range [...]string{"Location", "Content-Location"} {
		for i, value := range h[name] {
			h[name][i] = s.location(value)
		}
	}
	for i, value := range h["Set-Cookie"] {
		h["Set-Cookie"][i] = s.cookie(value)
	}
}

func (s *Stripped) location(value string) string {
	u, err := url.Parse(value)
	switch {
	case err != nil || u.Scheme != "" && u.Scheme != "http" && u.Scheme != "https":
		return value
	case u.Host == "" && strings.HasPrefix(value, "/"):
		return s.path(value)
	case u.Host == "" && u.Path != "" && s.Path == s.Prefix:
		return s.Prefix + "/" + value // the origin meant it relative to "/"
	case u.Host == "":
		return value
	}
	start := strings.Index(value, "//") + len("//")
	if end := strings.IndexAny(value[start:], "/?#"); end < 0 {
		start = len(value)
	} else {
		start += end
	}
	rest := "/" + strings.TrimPrefix(value[start:], "/")
	switch {
	case strings.EqualFold(u.Hostname(), s.Host):
		return value[:start] + s.path(rest)
	case slices.ContainsFunc(s.Origin, func(authority string) bool { return namesOrigin(u, authority) }):
		return s.path(rest)
	}
	return value
}

func namesOrigin(u *url.URL, authority string) bool {
	if u.Port() == "" {
		authority = strings.TrimSuffix(strings.TrimSuffix(authority, ":80"), ":443")
	}
	return strings.EqualFold(u.Host, authority)
}

// path adds the prefix to an absolute path, which may have a query and a fragment.
func (s *Stripped) path(reference string) string {
	path := reference
	if end := strings.IndexAny(path, "?#"); end >= 0 {
		path = path[:end]
	}
	if Under(requesttarget.SpellPath(path), s.Prefix) {
		return reference
	}
	return s.Prefix + reference
}

func (s *Stripped) cookie(value string) string {
	if name, _, _ := strings.Cut(value, "-"); strings.EqualFold(name, "__Host") {
		return value // browsers reject such a cookie unless its path is "/"
	}
	parts := strings.Split(value, ";")
	for i, attribute := range parts[1:] {
		name, path, _ := strings.Cut(attribute, "=")
		if path = strings.TrimSpace(path); !strings.EqualFold(strings.TrimSpace(name), "path") || !strings.HasPrefix(path, "/") {
			continue
		}
		if path == "/" {
			path = s.Prefix // with a trailing slash, it would not match the prefix itself
		}
		parts[i+1] = name + "=" + s.path(path)
	}
	return strings.Join(parts, ";")
}
