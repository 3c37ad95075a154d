package web

import (
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

func writeFiles(t *testing.T, dir string, contents map[string]string) {
	for name, content := range contents {
		writeTree(t, dir, name)
		replaceFile(t, dir+name, content, time.Unix(1e9, 0))
	}
}

func include(target string) string { return `<!--#include virtual="` + target + `" -->` }

func TestIncludesFollowTheSitesPathsAndRules(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, "/www/title.html", "/www/blocked.html", "/www/.env", "/www/admin/menu.html", "/outside.html")
	writeFiles(t, dir, map[string]string{
		"/www/index.html":       include("title.html") + " " + include("/etc/config.js"),
		"/etc/config.js":        `<!--#echo var="team" default="none" -->`,
		"/www/404.html":         include("title.html"),
		"/www/plain.txt":        include("title.html"),
		"/www/admin/index.html": include("menu.html"),
		"/www/password.html":    include("admin/menu.html"),
		"/www/rule.html":        include("blocked.html"),
		"/www/dotfile.html":     include(".env"),
		"/www/parent.html":      include("%2e%2e/outside.html"),
	})
	n := startNode(t, allowFiles(dir))
	auth := users(t, "ann")
	publish := func(ssi bool) {
		n.publish(site("192.0.2.1:80", servesFiles(dir+"/www", ""),
			rule(zone.PhaseCustom, `http.path == "/blocked.html"`, zone.ActionBlock, zone.Parameters{}),
			rule(zone.PhaseTransformRequest, `http.query != ""`, zone.ActionSetHeader, zone.Parameters{Name: "X-Ssi-Team", ValueExpression: "http.query"}),
			options(func(b *zone.LoadBalancer) {
				b.SSI, b.ErrorPages = ssi, map[string]string{"404": "/404.html", "401": "/password.html"}
				b.Paths = pathOptions{"/etc": {Files: &zone.Files{Directory: dir + "/etc"}, Strip: true}, "/admin": {Auth: auth}}
			})))
	}
	publish(true)
	wantSummaries(t, n, map[string]string{
		"GET /": "200 /www/title.html none", "GET /?red": "200 /www/title.html red", "GET /etc/config.js?red": "200 red",
		"GET /plain.txt": "200 " + include("title.html"), "GET /admin/": "200 /www/admin/menu.html",
		"GET /password.html": "500", "GET /rule.html": "500", "GET /dotfile.html": "500", "GET /parent.html": "500",
	}, signedIn("ann"), "X-Ssi-Team: forged")
	if missing, refused := n.get("/none"), n.get("/admin/"); missing.body != "/www/title.html" || refused.body != include("admin/menu.html") {
		t.Errorf("the error pages are %+v and %+v", missing, refused)
	}
	publish(false)
	wantSummaries(t, n, map[string]string{"GET /rule.html": "200 " + include("blocked.html")})
}

func TestAnExpandedPageFollowsItsIncludes(t *testing.T) {
	dir := t.TempDir()
	page := largeText + include("title.html")
	writeFiles(t, dir, map[string]string{"/index.html": page, "/index.html.gz": precompress(t, page, codingsByName["gzip"]), "/title.html": "old"})
	n := startNode(t, allowFiles(dir), withSmallCache)
	n.publish(site("192.0.2.1:80", servesFiles(dir, ""), func(z *zone.Zone) { z.Settings.Compression = true },
		options(func(b *zone.LoadBalancer) { b.SSI = true })))
	first := n.get("/", browserCodings)
	wantCoded(t, first, "zstd", largeText+"old")
	ifChanged := "If-None-Match: " + first.header.Get("Etag")
	if got := n.get("/", browserCodings, ifChanged); got.status != 304 || first.header.Get("Last-Modified") != "" {
		t.Errorf("got status %d after the headers %v", got.status, first.header)
	}
	writeFiles(t, dir, map[string]string{"/title.html": "new"})
	wantCoded(t, n.get("/", browserCodings, ifChanged), "zstd", largeText+"new")
}
