package stranger

import (
	"cmp"
	"slices"
	"strings"
)

// Every site has these pages. Origins serve translated as another name of /admin.
var paths = []string{"/", "/admin", "/reports", translated}

const translated = "/en/admin"

type page struct{ host, path string }

func (p page) String() string { return p.host + p.path }

func pagesOf(hosts ...string) (pages []page) {
	for _, host := range hosts {
		for _, path := range paths {
			pages = append(pages, page{host, path})
		}
	}
	return pages
}

// A resource is one origin's content for a page. A site that moves serves other resources.
type resource struct {
	page   page
	origin string
}

const markerText = " serves the content of "

// marker returns the body of the resource.
func (r resource) marker() string {
	return r.origin + markerText + r.page.host + strings.TrimPrefix(r.page.path, "/en")
}

// A setting is one thing that people edit. With the path "/", it applies to the whole site.
type setting struct{ kind, host, path string }

// The kinds of settings.
const (
	backend    = "backend" // its value is an origin's address
	auth       = "auth"
	rule       = "rule"
	listed     = "listed"      // the page is in a list, which a rule blocks outside the office
	fixedError = "fixed error" // it refuses the visitor too
	rewrite    = "rewrite"     // translated becomes /admin, and gets its protections
)

// The values of settings.
const (
	on           = "on"
	password     = "password"
	twoPasswords = "two passwords"
	guestOnly    = "guest only" // the visitor's password was reverted after the second was added
	forward      = "forward authentication"
	lax          = "lax service" // forward authentication that admits everybody
	public       = "public"      // a prefix is exempt from its site's authentication
	block        = "block"       // it refuses the visitor too
	officeOnly   = "office only"
	narrowed     = "narrowed" // a block that matches none of the pages
)

// A config is the test's model of saved or published zones. It has no empty values.
type config map[setting]string

// routed returns the page whose settings apply to a request for p.
func (c config) routed(p page) page {
	if c[setting{rewrite, p.host, p.path}] == on {
		p.path = "/admin"
	}
	return p
}

// resource returns the content behind a page. Its origin is empty if there is no such site.
func (c config) resource(p page) resource {
	own := c[setting{backend, p.host, p.path}]
	return resource{p, cmp.Or(own, c[setting{backend, p.host, "/"}])}
}

// authOf returns the authentication setting that applies to a page.
func (c config) authOf(p page) setting {
	if own := (setting{auth, p.host, p.path}); c[own] != "" {
		return own
	}
	return setting{auth, p.host, "/"}
}

// protections returns the settings that each keep a stranger from a page.
func (c config) protections(p page) []setting {
	to := c.routed(p)
	candidates := []setting{
		c.authOf(p),
		c.authOf(to),
		{rule, p.host, "/"},
		{rule, p.host, to.path},
		{listed, p.host, to.path},
		{fixedError, p.host, p.path}, // it does not see a rewritten path
	}
	return slices.DeleteFunc(slices.Compact(candidates), func(s setting) bool {
		return slices.Contains([]string{"", lax, public, narrowed}, c[s])
	})
}

func (c config) protects(p page) bool { return len(c.protections(p)) > 0 }

// protectsWith reports whether one of the page's protections has one of the values.
func (c config) protectsWith(p page, values ...string) bool {
	return slices.ContainsFunc(c.protections(p), func(s setting) bool { return slices.Contains(values, c[s]) })
}

// protectionsBeyond returns the protections of a page that other lacks.
func (c config) protectionsBeyond(other config, p page) []setting {
	return without(c.protections(p), other.protections(p))
}

func without(all, some []setting) []setting {
	return slices.DeleteFunc(slices.Clone(all), func(s setting) bool { return slices.Contains(some, s) })
}

// A view has the origins whose content the two clients get for a page, or "" for none.
type view struct{ stranger, visitor string }

func (c config) view(p page) view {
	origin := c.resource(p).origin
	isFixed := c[setting{fixedError, p.host, p.path}] == on
	switch {
	case isFixed, c.protectsWith(p, block, guestOnly):
		return view{}
	case c.protects(p):
		return view{visitor: origin}
	}
	return view{stranger: origin, visitor: origin}
}
