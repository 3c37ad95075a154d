package web

import (
	"fmt"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

func rewrite(pattern, replacement string) func(*zone.Zone) {
	p := zone.Parameters{PathExpression: fmt.Sprintf("regex_replace(http.path, %q, %q)", pattern, replacement)}
	return rule(zone.PhaseTransformRequest, fmt.Sprintf("http.path.matches(%q)", pattern), zone.ActionRewrite, p)
}

func TestPublicLiftsOnlyTheInheritedPassword(t *testing.T) {
	o, n := startOrigin(t), startNode(t)
	n.publish(site(o.address(), rewrite("^/(share|en|admin/open)/", "/"), rewrite("^/admin/app$", "/index.php"),
		options(func(b *zone.LoadBalancer) {
			b.Auth = users(t, "ann", "bob")
			b.Paths = pathOptions{"/admin": {Auth: users(t, "ann", "eve")}, "/share": {Public: true}, "/admin/open": {Public: true}}
		})))
	wantSummaries(t, n, map[string]string{
		"GET /share/a": "200 origin", "GET /share/admin/a": "401", "GET /share/admin/app": "401",
		"GET /admin/open/admin/a": "200 origin", "GET /admin/open/a": "401", "GET /en/share/a": "401",
	})
	for user, want := range map[string]string{"ann": "200 origin", "bob": "401", "eve": "401"} {
		wantSummaries(t, n, map[string]string{"GET /en/admin/a": want}, signedIn(user))
	}
}

func TestARulesCredentialsDoNotOpenARewrittenPath(t *testing.T) {
	o, n := startOrigin(t), startNode(t)
	forOrigin := zone.Parameters{Name: "Authorization", Value: signedIn("ann")[len("Authorization: "):]}
	n.publish(site(o.address(), rule(zone.PhaseTransformRequest, "true", zone.ActionSetHeader, forOrigin), rewrite("^/en/", "/"),
		options(func(b *zone.LoadBalancer) { b.Paths = pathOptions{"/admin": {Auth: users(t, "ann")}} })))
	wantSummaries(t, n, map[string]string{"GET /en/admin": "401"})
	wantSummaries(t, n, map[string]string{"GET /en/admin": "401", "GET /admin": "401"}, basic("ann", "wrong"))
	wantSummaries(t, n, map[string]string{"GET /en/admin": "200 origin"}, signedIn("ann"))
}

func TestAProtectedFallbackLeavesOtherFilesPublic(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, "/www/about.html", "/www/app/index.html", "/docs/app/index.html")
	n := startNode(t, allowFiles(dir))
	n.publish(site("192.0.2.1:80", servesFiles(dir+"/www", "/app/index.html"), options(func(b *zone.LoadBalancer) {
		b.Paths = pathOptions{
			"/app": {Auth: users(t, "ann")}, "/app/login": {Public: true},
			"/docs": {Files: &zone.Files{Directory: dir + "/docs", Fallback: "/app/index.html"}},
		}
	})))
	wantSummaries(t, n, map[string]string{
		"GET /about.html": "200 /www/about.html", "GET /orders": "401", "GET /a.js": "404",
		"GET /app/login": "200 /www/app/index.html", "GET /docs/a": "200 /docs/app/index.html",
	})
	wantSummaries(t, n, map[string]string{"GET /orders": "200 /www/app/index.html"}, signedIn("ann"))
}
