package decision

import (
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/sites"
)

// appendAuth appends the site's authentication that a request still needs in order to read the given
// paths. Nothing else decides who may read a path of a site. Decide calls it for the visitor's path,
// after each rewrite, and for the fallback file. An include is checked as a separate request.
//
// For example, a site has a password, /admin has another, and /share is public:
//
//	visitor's path   leads to     needs
//	/en/admin/a      /admin/a     both passwords
//	/share/a         /index.php   none, because /share lifts the password that it would inherit
//	/share/b         /admin/b     that of /admin
//
// paths is not empty. lifted holds the guards that the visitor's public prefix lifts, and may hold nil.
func (d *Decision) appendAuth(needed []*rules.Rule, paths []string, lifted ...*sites.Guard) []*rules.Rule {
	for _, g := range d.site.Guards(make([]*sites.Guard, 0, maxAuthRules), paths[0], paths[1:]) {
		rule := d.ruleOf(g)
		if !slices.Contains(lifted, g) && !slices.Contains(d.Auth, rule) {
			needed = append(needed, rule)
		}
	}
	return needed
}

func (d *Decision) ruleOf(g *sites.Guard) *rules.Rule {
	return g.Rule(http.Header{"Authorization": d.authorization})
}

// guardTarget requires the authentication of everything that r's present target can stand for.
// readings come from [sites.Site.Readings].
func (d *Decision) guardTarget(r *Request, readings []string, lifted *sites.Guard) {
	if !d.site.Protected() {
		return
	}
	paths := append(make([]string, 0, 4), r.Path)
	paths = append(paths, readings...)
	if prefix := d.route.Strip; !sites.Under(r.Path, prefix) {
		// A rewrite has left the stripped prefix, but the backend stays the same. What the backend of /api
		// calls /keys is the site's /api/keys.
		for _, path := range paths {
			paths = append(paths, prefix+path)
		}
	}
	d.requireAuthOf(paths, lifted)
	if len(d.site.Config.Paths) == 0 { // all paths then have the same guard
		return
	}
	for _, path := range paths {
		d.guardOtherNames(r, path, lifted)
	}
}

func (d *Decision) requireAuthOf(paths []string, lifted ...*sites.Guard) {
	for _, rule := range d.appendAuth(make([]*rules.Rule, 0, maxAuthRules), paths, lifted...) {
		d.requireAuth(rule)
	}
}

// VisitsDirectory reports whether the visitor's path ends in a slash, which a rewrite may have removed.
func VisitsDirectory(r *Request) bool {
	visited, _, _ := strings.Cut(r.Original, "?")
	return strings.HasSuffix(visited, "/")
}

// guardRewritten requires the authentication of the target that a rule has just written. It counts
// even if a later rule replaces it, as in /en/admin, then /admin, then /index.php?page=admin.
func (d *Decision) guardRewritten(r *Request) {
	// A fixed response depends only on the visitor's path.
	if d.site == nil || d.Fixed != nil {
		return
	}
	sent, _ := r.ForwardedParts()
	d.guardTarget(r, d.site.ReadingsOn(d.route, r.Path, sent), d.route.Lifted)
}

// guardFallback notes the authentication that only the fallback file needs.
func (d *Decision) guardFallback() {
	if path := d.route.FallbackPath; path != "" {
		d.fallbackAuth = d.appendAuth(nil, []string{path}, d.route.Lifted)
	}
}

// FallbackAuth returns the rules that must admit a request, besides d.Auth, before it gets the fallback
// file. Decide cannot tell whether the requested file exists, so a caller that finds it missing calls
// [RequireFallbackAuth].
func FallbackAuth(d *Decision) []*rules.Rule { return d.fallbackAuth }

// RequireFallbackAuth moves the rules of [FallbackAuth] to d.Auth. It must precede the authentication.
func RequireFallbackAuth(d *Decision) {
	d.Auth = append(d.Auth, d.fallbackAuth...)
	d.fallbackAuth, d.fallsBack = nil, true
}

// MayNeedAuth reports whether the caller must authenticate the request, and then call Authenticated.
func MayNeedAuth(d *Decision) bool { return len(d.Auth)+len(d.fallbackAuth) > 0 }

// Authorization returns the header as the visitor sent it. A rule may have replaced it for the origin.
func Authorization(d *Decision) []string { return d.authorization }
