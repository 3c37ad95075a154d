package traffic

import (
	"net/http"
	"net/url"
	"path"
	"strings"
)

// ProbePath reports whether a path names a hidden file or one that only a server reads. No route of
// a single-page application does.
func ProbePath(p string) bool {
	switch strings.ToLower(path.Ext(p)) {
	case ".php", ".asp", ".aspx", ".jsp", ".cgi", ".action", ".env", ".ini", ".conf", ".config", ".yml", ".yaml", ".xml", ".json",
		".log", ".sql", ".bak", ".old", ".zip", ".tar", ".gz", ".pem", ".key":
		return true
	}
	return strings.Contains(strings.TrimPrefix(p, "/.well-known"), "/.")
}

// FromBrowser reports whether a request has a cookie, or headers that show a browser following a link.
func FromBrowser(h http.Header) bool {
	return h["Cookie"] != nil || h["Referer"] != nil || h["Sec-Fetch-Mode"] != nil
}

// looksLikeFallback reports whether a scanner got the page that an application has for every path.
func looksLikeFallback(r *Request, response http.Header) bool {
	return ProbePath(r.Path) && !FromBrowser(r.Header) && strings.HasPrefix(response.Get("Content-Type"), "text/html")
}

// optionalPath reports whether clients request a path unasked, and do without it.
func optionalPath(p string) bool {
	for _, prefix := range [...]string{"/favicon", "/apple-touch-icon", "/robots.txt", "/sitemap", "/ads.txt", "/.well-known/"} {
		if strings.HasPrefix(p, prefix) {
			return true
		}
	}
	return false
}

// ScriptOrStyle reports whether a path is named like a script or a style sheet.
func ScriptOrStyle(p string) bool {
	switch path.Ext(p) {
	case ".js", ".mjs", ".css":
		return true
	}
	return false
}

// NeededByOwnPage reports whether a page of host has requested p as its script or style.
func NeededByOwnPage(host, p string, h http.Header) bool {
	destination := h.Get("Sec-Fetch-Dest")
	if !ScriptOrStyle(p) && destination != "script" && destination != "style" {
		return false
	}
	page, err := url.Parse(h.Get("Referer"))
	return h.Get("Sec-Fetch-Site") == "same-origin" || (err == nil && strings.EqualFold(page.Hostname(), host))
}
