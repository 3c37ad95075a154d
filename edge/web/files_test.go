package web

import (
	"bufio"
	"compress/gzip"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
	"github.com/guardyn-edge/guardyn/zone"
)

// largeText is too large for the node's memory of small files.
var largeText = strings.Repeat("0123456789", 30_000)

// writeTree creates files whose content is their name, unless they are called large.txt.
func writeTree(t *testing.T, dir string, names ...string) {
	for _, name := range names {
		content := name
		if filepath.Base(name) == "large.txt" {
			content = largeText
		}
		noError(t, os.MkdirAll(filepath.Dir(dir+name), 0o755))
		noError(t, os.WriteFile(dir+name, []byte(content), 0o644))
	}
}

func allowFiles(root string) func(*Config) {
	return func(c *Config) {
		c.Files = staticfiles.New(staticfiles.Config{Roots: []string{root}, Permit: func(_, _, _ string) error { return nil }})
	}
}

func servesFiles(dir, fallback string) func(*zone.Zone) {
	return options(func(b *zone.LoadBalancer) {
		if b.Files = (&zone.Files{Directory: dir, Fallback: fallback}); fallback != zone.FallbackOrigin {
			b.Pools = nil
		}
	})
}

// summary returns the status with the location or, if the request succeeded, the body.
func (r reply) summary() string {
	if r.status/100 == 2 {
		return strings.TrimSpace(fmt.Sprint(r.status, " ", r.body))
	}
	return strings.TrimSpace(fmt.Sprint(r.status, " ", r.header.Get("Location")))
}

func wantSummaries(t testing.TB, n *node, want map[string]string, lines ...string) {
	t.Helper()
	for request, summary := range want {
		method, target, _ := strings.Cut(request, " ")
		if got := n.ask(method, "www.example.com", target, lines...).summary(); got != summary {
			t.Errorf("%s: got %.80q, want %q", request, got, summary)
		}
	}
}

func TestFilesWithFallbackAndPrefixes(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, "/app/index.html", "/app/a.js", "/app/docs/index.htm", "/app/orders/a.png", "/app/.env", "/up/a.txt", "/up/static/a.txt", "/up/index.html")
	o, n := startOrigin(t), startNode(t, allowFiles(dir), withSmallCache)
	n.publish(site(o.address(), servesFiles(dir+"/app", "/index.html"),
		rule(zone.PhaseTransformRequest, `http.path == "/old"`, zone.ActionRewrite, zone.Parameters{Path: "/a.js"}),
		rule(zone.PhaseCustom, `http.path == "/orders/a.png"`, zone.ActionBlock, zone.Parameters{}),
		options(func(b *zone.LoadBalancer) {
			up := &zone.Files{Directory: dir + "/up"}
			b.Paths = pathOptions{
				"/api": {Pool: "main"}, "/media": {Files: up, Strip: true}, "/static": {Files: up}, "/gone": {Files: &zone.Files{Directory: dir + "/none"}},
			}
		})))
	wantSummaries(t, n, map[string]string{
		"GET /": "200 /app/index.html", "GET /users/j.doe": "200 /app/index.html", "GET /orders": "200 /app/index.html",
		"GET /a.js?v=1": "200 /app/a.js", "GET /old": "200 /app/a.js", "GET /b.js": "404", "GET /.env": "404", "POST /a.js": "405",
		"GET /docs?a=1": "301 /docs/?a=1", "GET //docs": "301 /docs/", "GET /docs/": "200 /app/docs/index.htm",
		"GET /orders/a.png": "403", "GET /orders//%61.png": "403", "POST /api/a": "200 origin", "GET /gone/a": "503",
		"GET /media/a.txt": "200 /up/a.txt", "GET /media": "301 /media/", "GET /media/": "200 /up/index.html", "GET /media/b": "404",
		"GET /static/a.txt": "200 /up/static/a.txt", "GET /.git/config": "404", "GET /docs%2Fa.png": "404",
		"GET /pkg/%40scope%2Fname": "200 /app/index.html", "GET /repo/tree/.github": "200 /app/index.html",
	})
	wantSummaries(t, n, map[string]string{"GET /view/b.js": "200 /app/index.html", "GET /.env": "200 /app/index.html"}, "Accept: text/html")
}

func TestCleanURLs(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, "/index.html", "/about.html", "/blog.html", "/blog/a.html", "/raw", "/raw.html", "/docs/index.html", "/secret.html")
	n := startNode(t, allowFiles(dir))
	n.publish(site("192.0.2.1:80", servesFiles(dir, "/index.html"), options(func(b *zone.LoadBalancer) {
		b.Files.CleanURLs, b.Paths = true, pathOptions{"/secret.html": {Auth: users(t, "ann")}}
	})))
	wantSummaries(t, n, map[string]string{
		"GET /about": "200 /about.html", "GET /blog": "200 /blog.html", "GET /blog/a": "200 /blog/a.html", "GET /raw": "200 /raw",
		"GET /docs": "301 /docs/", "GET /none": "200 /index.html", "GET /secret": "401", "GET /%73ecret": "401",
	})
}

func TestFilesFallBackToTheOrigin(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, "/a.css", "/users/a.png", "/index.php", "/users/A.PHP")
	o, n := startOrigin(t), startNode(t, allowFiles(dir), withSmallCache)
	n.publish(site(o.address(), servesFiles(dir, zone.FallbackOrigin)))
	wantSummaries(t, n, map[string]string{
		"GET /a.css": "200 /a.css", "GET /b.css": "200 origin", "GET /": "200 origin", "GET /users": "200 origin", "POST /a.css": "200 origin",
		"GET /index.php": "200 origin", "GET /index.ph%70?a": "200 origin", "GET /index.php/a": "200 origin", "GET /users/A.PHP": "200 origin",
	})
}

func TestSourceOfPHPIsNeverSent(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, "/a.css", "/config.php", "/users/A.PHP")
	noError(t, os.Symlink("config.php", dir+"/notes.txt"))
	n := startNode(t, allowFiles(dir))
	for _, fallback := range []string{"", "/config.php"} {
		n.publish(site("192.0.2.1:80", servesFiles(dir, fallback)))
		wantSummaries(t, n, map[string]string{
			"GET /a.css": "200 /a.css", "GET /config.php": "404", "GET /config.ph%70": "404", "GET /users/A.PHP": "404",
			"GET /notes.txt": "404", "GET /missing": "404",
		})
	}
}

// No spelling of a path may reach a protected file, a dotfile or a file outside the directory.
func TestNoRequestReachesAPrivateFile(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, "/secret", "/site/a", "/site/d/a", "/site/.secret", "/site/admin/secret", "/site/secret/index.html")
	noError(t, os.Symlink("..", dir+"/site/up"))
	n := startNode(t, allowFiles(dir))
	n.publish(site("192.0.2.1:80", servesFiles(dir+"/site", ""), options(func(b *zone.LoadBalancer) {
		auth := users(t, "ann")
		b.Paths = pathOptions{"/admin": {Auth: auth}, "/secret/index.html": {Auth: auth}, "/m": {Files: &zone.Files{Directory: dir + "/site/d"}, Strip: true}}
	})))
	wantSummaries(t, n, map[string]string{"GET /admin/secret": "200 /site/admin/secret", "GET /secret/": "200 /site/secret/index.html"}, signedIn("ann"))
	random, served := rand.New(rand.NewPCG(1, 0)), 0
	segments := strings.Split(`a a d m m up admin admin %61dmin secret secret secret .secret %2esecret .. %2e%2e .%2E . ..; ;x  %00 %252e%252e`, " ")
	separators := []string{"/", "/", "/", "/", "/", "//", "%2f", "%2F", `\`, "%5c", "%252f"}
	for range 1000 {
		target := "/" + segments[random.IntN(len(segments))]
		for range random.IntN(4) {
			target += separators[random.IntN(len(separators))] + segments[random.IntN(len(segments))]
		}
		got := n.get(target)
		location := got.header.Get("Location")
		if strings.Contains(got.body, "secret") && got.status == http.StatusOK || strings.HasPrefix(location, "//") || strings.HasPrefix(location, `/\`) {
			t.Fatalf("%s: got %+v", target, got)
		}
		if got.status == http.StatusOK {
			served++
		}
	}
	if served < 10 {
		t.Errorf("only %d requests found a file", served)
	}
}

func TestFilesAreCompressedAndRevalidated(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, "/large.txt")
	n := startNode(t, allowFiles(dir))
	n.publish(site("192.0.2.1:80", servesFiles(dir, ""), func(z *zone.Zone) { z.Settings.Compression = true }))
	got := n.get("/large.txt", "Accept-Encoding: gzip")
	decoded, err := gzip.NewReader(strings.NewReader(got.body))
	noError(t, err)
	if content, err := io.ReadAll(decoded); err != nil || string(content) != largeText {
		t.Errorf("got %d bytes and %v", len(content), err)
	}
	wantSummaries(t, n, map[string]string{"GET /large.txt": "304"}, "Accept-Encoding: gzip", "If-None-Match: "+got.header.Get("Etag"))
	wantSummaries(t, n, map[string]string{"GET /large.txt": "206 345"}, "Accept-Encoding: gzip", "Range: bytes=100003-100005")
	if got := n.get("/large.txt"); got.body != largeText {
		t.Errorf("without compression, got %d bytes", len(got.body))
	}
}

func TestAFileThatShrinksIsNotComplete(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, "/a.bin")
	noError(t, os.Truncate(dir+"/a.bin", 1<<30))
	n := startNode(t, allowFiles(dir))
	n.publish(site("192.0.2.1:80", servesFiles(dir, "")))
	c := n.dial()
	io.WriteString(c, "GET /a.bin HTTP/1.1\r\nHost: www.example.com\r\n\r\n")
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	noError(t, err)
	noError(t, os.Truncate(dir+"/a.bin", 0))
	if _, err := io.Copy(io.Discard, response.Body); err != io.ErrUnexpectedEOF {
		t.Errorf("got %v", err)
	}
}
