package decision

import (
	"net/http"
	"reflect"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/sites"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/filepaths"
)

// PHP returns the application that serves a forwarded request, or nil. Only the disk can tell whether
// the request gets a file or runs a script. Before it falls back to /index.php, it needs [FallbackAuth].
func PHP(d *Decision) *zone.PHP { return d.php }

// appendPHPNames appends the other names that paths have in a PHP application. /index.php/admin is also
// /admin, on any backend, because an origin can run PHP too. On a route with PHP, /a/ is also /a/index.php.
func (d *Decision) appendPHPNames(paths []string, r *Request) []string {
	for _, path := range paths {
		if short, ok := filepaths.WithoutFrontScript(path); ok {
			paths = append(paths, short)
		}
	}
	if d.route.PHP == nil {
		return paths
	}
	for _, path := range paths {
		directory, hasSlash := strings.CutSuffix(path, "/")
		if hasSlash || VisitsDirectory(r) {
			paths = append(paths, directory+filepaths.FrontScript)
		}
	}
	return paths
}

// guardPHPNames requires the authentication of names, which come from appendPHPNames.
//
// An origin may have an unrelated page under such a name. So only passwords apply there, and a public
// /index.php/share lifts the password of /share.
func (d *Decision) guardPHPNames(names []string, lifted *sites.Guard) {
	if d.route.PHP != nil {
		d.requireAuthOf(names, lifted)
		return
	}
	exempt := []*sites.Guard{lifted, d.route.Lifted}
	if short, namesPage := filepaths.WithoutFrontScript(d.route.PublicPrefix); namesPage {
		exempt = d.site.Guards(exempt, short, nil)
	}
	for _, rule := range d.appendAuth(nil, names, exempt...) {
		if rule.Action == sites.ActionBasicAuth {
			d.requireAuth(rule)
		}
	}
}

// frontScript returns the path of the route's index.php, or "" if it has no PHP application.
func (d *Decision) frontScript() string {
	if d.route.PHP == nil {
		return ""
	}
	return d.route.Strip + filepaths.FrontScript
}

// refusalOfShortName returns the fixed error of another name of r's path, or nil.
func (d *Decision) refusalOfShortName(r *Request) *rules.Rule {
	if r.FrontScript == "" || len(d.site.Config.Responses) == 0 {
		return nil
	}
	for _, name := range filepaths.ShortNames(r.Path, r.FrontScript) {
		if fixed := d.site.Response(name); fixed != nil && fixed.Parameters.Status >= http.StatusBadRequest {
			return fixed
		}
	}
	return nil
}

// distinguishPHP adds to the cache key what selects a script's response besides the pool and the
// forwarded target.
func (d *Decision) distinguishPHP(r *Request) {
	d.distinguish("php root", d.php.Root)
	d.distinguish("php scripts", d.php.Scripts...)
	d.distinguish("php static", d.php.Static...)
	if r.Original != r.Forwarded() { // REQUEST_URI is the target from before any rewrite
		d.distinguish("php target", r.Original)
	}
}

// SamePHP reports whether both have the same application with the same lists, or neither has one.
func SamePHP(a, b *Decision) bool { return reflect.DeepEqual(a.php, b.php) }

// KeepPHP gives bare, a decision that was made without rules, the application that a pool runs in the
// site of d, if any. PHP-FPM can serve nothing without one. An empty pool stands for the site's own.
func KeepPHP(bare, d *Decision, pool string) {
	if d.site == nil {
		return
	}
	if route := d.site.RouteOfPool(pool); route != nil && route.PHP != nil {
		bare.site = d.site
		bare.route, bare.responseRoute = route, route
		bare.Pool, bare.php = route.Pool, route.PHP
	}
}
