package web

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

func TestSiteResponseHeaders(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, "/index.html", "/assets/a.js")
	o := startOrigin(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Powered-By", "origin")
		w.Header().Set("Cache-Control", "max-age=60")
	})
	n := startNode(t, allowFiles(dir), withSmallCache)
	response := func(name, value string) *zone.Headers { return &zone.Headers{Response: map[string]string{name: value}} }
	n.publish(site(o.address(), servesFiles(dir, "/index.html"), options(func(b *zone.LoadBalancer) {
		b.Headers = &zone.Headers{Response: map[string]string{"x-frame-options": "DENY", "X-Powered-By": ""}}
		b.Paths = pathOptions{
			"/assets": {Headers: response("Cache-Control", "immutable")}, "/index.html": {Headers: response("Cache-Control", "no-cache")},
			"/api": {Pool: "main", Headers: response("X-Frame-Options", "SAMEORIGIN")},
		}
	})))
	for path, want := range map[string]string{
		"/": "200 DENY no-cache", "/assets/page": "200 DENY no-cache", "/assets/a.js": "200 DENY immutable",
		"/assets/b.js": "404 DENY no-store", "/api": "200 SAMEORIGIN max-age=60",
	} {
		for range 2 { // the second response of the origin is a cache hit
			r := n.get(path)
			if got := fmt.Sprint(r.status, " ", r.header.Get("X-Frame-Options"), " ", r.header.Get("Cache-Control"), r.header.Get("X-Powered-By")); got != want {
				t.Errorf("%s: got %q, want %q", path, got, want)
			}
		}
	}
}

func TestSiteRequestHeadersFollowAuthentication(t *testing.T) {
	o, n := startOrigin(t), startNode(t)
	n.publish(site(o.address(), options(func(b *zone.LoadBalancer) {
		b.Headers = &zone.Headers{Request: map[string]string{"Authorization": "Bearer origin", "X-Debug": ""}}
		b.Paths = pathOptions{"/admin": {Auth: users(t, "ann")}}
	})))
	wantSummaries(t, n, map[string]string{"GET /admin": "401"})
	wantSummaries(t, n, map[string]string{"GET /admin": "200 origin", "GET /": "200 origin"}, signedIn("ann"), "X-Debug: 1")
	for _, r := range o.take() {
		if got := fmt.Sprint(r.header["Authorization"], r.header["X-Debug"]); got != "[Bearer origin] []" {
			t.Errorf("%s: the origin got %s", r.uri, got)
		}
	}
}

func TestSiteCORS(t *testing.T) {
	o := startOrigin(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Access-Control-Allow-Origin", "*") })
	n := startNode(t)
	n.publish(site(o.address(), options(func(b *zone.LoadBalancer) {
		b.Auth = users(t, "ann")
		b.Headers = &zone.Headers{CORS: []string{"HTTPS://App.example.org:443/", "https://*.example.net"}}
	})))
	for origin, allowed := range map[string]bool{
		"https://app.example.org": true, "https://a.b.example.net": true, "http://app.example.org": false, "https://example.net": false,
		"https://badexample.net": false, "https://a.example.net.example.org": false, "null": false,
	} {
		preflight := n.ask("OPTIONS", "www.example.com", "/", "Origin: "+origin, "Access-Control-Request-Method: PUT", "Access-Control-Request-Headers: x-a")
		if got := preflight.header.Get("Access-Control-Allow-Methods") + preflight.header.Get("Access-Control-Allow-Headers"); allowed != (got == "PUTx-a") {
			t.Errorf("%s: got %+v", origin, preflight)
		}
		for status, r := range map[int]reply{204: preflight, 401: n.get("/", "Origin: "+origin), 200: n.get("/", "Origin: "+origin, signedIn("ann"))} {
			got := r.header.Get("Access-Control-Allow-Origin")
			if r.status != status || r.header.Get("Vary") != "Origin" || allowed && got != origin || !allowed && got != "" {
				t.Errorf("%s: got %+v, want status %d", origin, r, status)
			}
		}
	}
	wantSummaries(t, n, map[string]string{"OPTIONS /": "401"}, "Origin: https://app.example.org")
}

func TestSiteOriginTimeout(t *testing.T) {
	inMemory(t, func(t testing.TB) {
		o := startOrigin(t, func(_ http.ResponseWriter, r *http.Request) {
			working, stop := context.WithTimeout(r.Context(), 8*time.Second)
			defer stop()
			<-working.Done()
		})
		n := startNode(t, func(c *Config) { c.OriginHeaderTimeout = 5 * time.Second })
		n.publish(site(o.address(), options(func(b *zone.LoadBalancer) {
			b.Paths = pathOptions{"/report": {OriginTimeout: zone.Duration(9 * time.Second)}, "/report/quick": {OriginTimeout: zone.Duration(time.Second)}}
		})))
		wantSummaries(t, n, map[string]string{"GET /": "504", "GET /report/a": "200", "GET /report/quick": "504"})
	})
}
