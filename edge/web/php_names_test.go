package web

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

// namesRig serves the same pages from a PHP application, an origin or a directory.
type namesRig struct {
	*node
	root          string
	t             *testing.T
	php, origin   func(...func(*zone.Zone)) *zone.Zone
	files         func(fallback string, edits ...func(*zone.Zone)) *zone.Zone // with clean URLs
	refusesAnyone string                                                      // an authentication service
}

func startNamesRig(t *testing.T) *namesRig {
	root := t.TempDir()
	writeTree(t, root, "/index.php", "/a.php", "/remote.php", "/lib/javascript.php", "/cron/index.php", "/static/app.js")
	writeTree(t, root, "/index.html", "/private/index.html", "/plan.html", "/report.json", "/report.json.gz", "/app.js")
	fpm, o := namesScripts(listenUntilCleanup(t, "tcp", "127.0.0.1:0")), startOrigin(t)
	service := listenUntilCleanup(t, "tcp", "127.0.0.1:0")
	go http.Serve(service, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }))
	return &namesRig{
		node: startNode(t, allowFiles(root)), t: t, root: root, refusesAnyone: service.Addr().String(),
		php: func(edits ...func(*zone.Zone)) *zone.Zone {
			return phpZone(fpm, zone.PHP{Root: root, Scripts: []string{"/lib", "/cron"}, Static: []string{"/static"}}, edits...)
		},
		origin: func(edits ...func(*zone.Zone)) *zone.Zone { return site(o.address(), edits...) },
		files: func(fallback string, edits ...func(*zone.Zone)) *zone.Zone {
			cleanURLs := options(func(b *zone.LoadBalancer) { b.Files.CleanURLs = true })
			return site(o.address(), append([]func(*zone.Zone){servesFiles(root, fallback), cleanURLs}, edits...)...)
		},
	}
}

// want requests the targets in their order. Each is written as PATH=STATUS.
func (r *namesRig) want(name string, z *zone.Zone, targets string, lines ...string) {
	r.t.Helper()
	r.publish(z)
	for pair := range strings.FieldsSeq(targets) {
		end := strings.LastIndexByte(pair, '=')
		target, want := pair[:end], pair[end+1:]
		if got := fmt.Sprint(r.get(target, lines...).status); got != want {
			r.t.Errorf("%s: %s returns %s, want %s", name, target, got, want)
		}
	}
}

func blocks(expression string) func(*zone.Zone) {
	return rule(zone.PhaseCustom, expression, zone.ActionBlock, zone.Parameters{})
}

func limitsToOne(expression, key string) func(*zone.Zone) {
	return rule(zone.PhaseRatelimit, expression, zone.ActionRateLimit, zone.Parameters{Limit: 1, Period: zone.Duration(time.Hour), Key: key})
}

func (r *namesRig) asksService(expression string) func(*zone.Zone) {
	return func(z *zone.Zone) {
		namedPool("auth", r.refusesAnyone)(z)
		rule(zone.PhaseCustom, expression, zone.ActionForwardAuth, zone.Parameters{Pool: "auth", Path: "/"})(z)
	}
}

func TestRefusalsCoverTheLongNamesOfPHP(t *testing.T) {
	r := startNamesRig(t)
	closed := options(func(b *zone.LoadBalancer) {
		b.Responses = map[string]zone.FixedResponse{"/a.php": {Status: 403}, "/gone": {Status: 410}, "/ping": {Status: 204}}
	})
	for name, c := range map[string]struct {
		edit func(*zone.Zone)
		want string
	}{
		"block":                     {blocks(`http.path.startsWith("/admin") && !cidr("192.0.2.0/24").contains(ip.src)`), "/admin=403 /index.php/admin=403 /INDEX.php/admin/a=403 /index.php%2Fadmin=403 /index.php/a=200"},
		"block of a script":         {blocks(`http.path == "/a.php"`), "/a.php/x=403 /a.php/=403 /a.php/index.php/x=403 /remote.php/x=200"},
		"block of the front script": {blocks(`http.path == "/index.php"`), "/index.php=403 /index.php/a=200"},
		"rate limit":                {limitsToOne(`http.path == "/about"`, "http.path"), "/about=200 /index.php/about=429"},
		"forward_auth":              {r.asksService(`http.path.startsWith("/admin")`), "/index.php/admin=401 /index.php/a=200"},
		"fixed response":            {closed, "/a.php/x=403 /index.php/gone=410 /index.php/ping=200"},
	} {
		r.want(name, r.php(c.edit), c.want)
	}
	underPrefix := options(func(b *zone.LoadBalancer) {
		b.Paths = pathOptions{"/blog": {Pool: "main", PHP: b.PHP, Strip: true}}
		b.Responses = map[string]zone.FixedResponse{"/blog/index.php": {Status: 404}}
	})
	r.want("the front script of a prefix", r.php(underPrefix, blocks(`http.path in ["/blog/index.php", "/blog/a.php"]`)),
		"/blog/index.php/post=200 /blog/a.php/x=403")
	toScript := rule(zone.PhaseTransformRequest, `!http.path.startsWith("/a.php")`, zone.ActionRewrite, zone.Parameters{PathExpression: `"/a.php" + http.path`})
	withoutQuery := rule(zone.PhaseTransformRequest, `http.query != ""`, zone.ActionRewrite, zone.Parameters{PathExpression: `http.path`})
	r.want("another front script", r.php(toScript, withoutQuery, blocks(`http.path == "/a.php"`)), "/shop=200 /a.php/x=403 /a.php/x?q=403")
	r.want("an origin", r.origin(closed, blocks(`http.path == "/admin"`)), "/index.php/admin=403 /a.php/x=403 /index.php/gone=200")
}

func TestPasswordCoversTheLongNameOnEveryBackend(t *testing.T) {
	r := startNamesRig(t)
	paths := func(site *zone.Auth, all pathOptions) func(*zone.Zone) {
		return options(func(b *zone.LoadBalancer) { b.Auth, b.Paths = site, all })
	}
	ann := users(t, "ann")
	for name, backend := range map[string]func(...func(*zone.Zone)) *zone.Zone{"PHP": r.php, "origin": r.origin} {
		r.want(name, backend(paths(nil, pathOptions{"/admin": {Auth: ann}})),
			"/index.php/admin=401 /Index.PHP/admin/a=401 /index.php%2Fadmin=401 /index.php/a=200")
		r.want(name, backend(paths(ann, pathOptions{"/index.php/share": {Public: true}})),
			"/share/a=401 /index.php/a=401")
		r.want(name, backend(paths(ann, pathOptions{"/index.php/share": {Public: true}, "/share/own": {Auth: users(t, "bob")}})),
			"/index.php/share/own=401")
	}
	exempt := paths(nil, pathOptions{"/maintenance": {Auth: ann}, "/index.php/Maintenance": {Public: true}})
	r.want("origin", r.origin(exempt), "/index.php/Maintenance=200 /maintenance=401")
	r.want("PHP", r.php(exempt), "/index.php/Maintenance=401")
	shared := paths(ann, pathOptions{"/index.php/share": {Public: true}})
	r.want("origin", r.origin(shared), "/index.php/share/a=200")
	r.want("PHP", r.php(shared), "/index.php/share/a=200")
	service, signIn := namedPool("auth", r.refusesAnyone), paths(nil, pathOptions{"/admin": {Auth: &zone.Auth{Pool: "auth", Path: "/"}}})
	r.want("origin", r.origin(service, signIn), "/admin=401 /index.php/admin=401")
	r.want("PHP", r.php(service, signIn), "/index.php/admin=401")
	front := paths(ann, pathOptions{"/index.php": {Public: true}})
	r.want("PHP", r.php(front), "/index.php=200 /index.php/a=401")
	r.want("origin", r.origin(front), "/index.php/a=200")
}

func TestOtherRulesSeeOnlyTheRequestedPath(t *testing.T) {
	r := startNamesRig(t)
	const asset, file = "/lib/javascript.php/1/a.js=200 ", "/remote.php/dav/"
	for name, c := range map[string]struct {
		edit func(*zone.Zone)
		want string
	}{
		"allow-list with matches":  {blocks(`!http.path.matches("^/index\\.php/apps/")`), "/index.php/apps/a=200 /apps/a=403"},
		"allow-list with contains": {blocks(`!http.path.contains("/dav/")`), file + "a=200 /remote.php=403"},
		"exception":                {r.asksService(`!http.path.startsWith("/remote.php/dav/")`), file + "a=200 /remote.php=401"},
		"exception in a prefix":    {r.asksService(`http.path.startsWith("/remote.php") && !http.path.startsWith("/remote.php/dav/")`), file + "a=200"},
		"block of scripts":         {blocks(`glob(http.path, "*.php")`), asset + "/a.php=403"},
		"limit on scripts":         {limitsToOne(`http.path.endsWith(".php")`, ""), asset + asset},
		"limit for each path":      {limitsToOne(`http.path.startsWith("/remote.php")`, "http.path"), file + "a=200 " + file + "b=200 " + file + "a=429"},
	} {
		r.want(name, r.php(c.edit), c.want)
		r.want(name+" on an origin", r.origin(c.edit, func(z *zone.Zone) { z.ID = "0198c5a0-0000-7000-8000-00000000000f" }), c.want)
	}
}
