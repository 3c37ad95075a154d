package sites

import (
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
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

// Forwarded describes a request whose response must be corrected, because a prefix was removed or
// because the site rewrites redirects.
type Forwarded struct {
	Prefix string // may be empty
	Host   string // the site's, normalised
	Path   string // the visitor's, in normal form
	// Origin lists the authorities by which the origin may know itself.
	Origin []string
	// Redirects is the option rewrite_redirects. Only that needs the fields below.
	Redirects bool
	Secure    bool   // the visitor uses HTTPS
	Authority string // the visitor's Host header
}

// Restore adds the prefix to the locations and cookie paths in an origin's response headers. It
// skips those that already have it, because the origin has then used PrefixHeader. A location that
// names the origin becomes a path.
func (s *Forwarded) Restore(h http.Header) {
	for _, name := range [...]string{"Location", "Content-Location"} {
		for i, value := range h[name] {
			h[name][i] = s.location(value)
		}
	}
	if s.Redirects {
		for i, value := range h["Refresh"] {
			h["Refresh"][i] = s.refresh(value)
		}
	}
	if s.Prefix != "" {
		for i, value := range h["Set-Cookie"] {
			h["Set-Cookie"][i] = s.cookie(value)
		}
	}
}

// refreshSyntax matches what precedes the URL in a Refresh header, the URL, and a closing quote.
var refreshSyntax = regexp.MustCompile(`(?i)^([\d.]+\s*[;,]\s*(?:url\s*=\s*)?['"]?)(.+?)(['"]?)$`)

func (s *Forwarded) refresh(value string) string {
	m := refreshSyntax.FindStringSubmatch(value)
	if m == nil {
		return value
	}
	return m[1] + s.location(m[2]) + m[3]
}

func (s *Forwarded) location(value string) string {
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
	case s.Redirects && s.bypassesNode(u):
		return withoutHost(s.path(rest))
	case strings.EqualFold(u.Hostname(), s.Host):
		return value[:start] + s.path(rest)
	case slices.ContainsFunc(s.Origin, func(authority string) bool { return namesOrigin(u, authority) }):
		return withoutHost(s.path(rest))
	}
	return value
}

// withoutHost keeps browsers from reading the first segment of a path as a host.
func withoutHost(path string) string {
	if strings.HasPrefix(path, "//") || strings.HasPrefix(path, `/\`) {
		return "/." + path
	}
	return path
}

// bypassesNode reports whether u has the origin's port with the site's name or a local address, or
// would take a visitor from HTTPS to HTTP on the site.
func (s *Forwarded) bypassesNode(u *url.URL) bool {
	onSite := strings.EqualFold(u.Hostname(), s.Host)
	defaultPort := u.Port() == "" || u.Port() == "80" || u.Port() == "443"
	asVisited := strings.EqualFold(u.Host, s.Authority) || (onSite && defaultPort)
	if asVisited {
		return s.Secure && u.Scheme == "http"
	}
	addr, _ := netip.ParseAddr(u.Hostname())
	local := addr.IsLoopback() || addr.IsUnspecified() || u.Hostname() == "localhost"
	originPort := slices.ContainsFunc(s.Origin, func(authority string) bool { return strings.HasSuffix(authority, ":"+u.Port()) })
	return originPort && (onSite || local)
}

func namesOrigin(u *url.URL, authority string) bool {
	if u.Port() == "" {
		authority = strings.TrimSuffix(strings.TrimSuffix(authority, ":80"), ":443")
	}
	return strings.EqualFold(u.Host, authority)
}

// path adds the prefix to an absolute path, which may have a query and a fragment.
func (s *Forwarded) path(reference string) string {
	path := reference
	if end := strings.IndexAny(path, "?#"); end >= 0 {
		path = path[:end]
	}
	if Under(requesttarget.SpellPath(path), s.Prefix) {
		return reference
	}
	return s.Prefix + reference
}

func (s *Forwarded) cookie(value string) string {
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
