package decision

import (
	"reflect"

	"github.com/guardyn-edge/guardyn/zone"
)

// PHP returns the application that serves a forwarded request, or nil. Only the disk can tell whether
// the request gets a file or runs a script. Before it falls back to /index.php, it needs [FallbackAuth].
func PHP(d *Decision) *zone.PHP { return d.php }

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
